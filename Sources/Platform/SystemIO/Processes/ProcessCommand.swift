import Glibc

/// A program with its arguments and surroundings. No shell reads any part of it.
package struct ProcessCommand: Sendable {
    /// The result of `run`.
    package struct Output: Sendable {
        /// The exit code as a shell reports it: 124 after a timeout, and 127 if the program cannot be started.
        package let code: Int32
        /// The last lines of standard output and error, or the reason why the program did not run.
        package let text: String
    }

    private static let outputLinesMax: Int = 1000
    private static let outputLineBytesMax: Int = 4096
    private static let pipeBytes: Int32 = 64 << 10

    /// A name without a slash is looked up with `ProgramPath`.
    package let program: String
    package let arguments: [String]
    /// Changes to this process's environment. Nil removes a variable.
    package var environment: [String: String?]
    package var directory: String
    /// The name in process lists, if it is not the program's path.
    package var title: String?

    package init(
        _ program: String,
        _ arguments: [String],
        environment: [String: String?] = [:],
        in directory: String = "."
    ) {
        self.program = program
        self.arguments = arguments
        self.environment = environment
        self.directory = directory
    }

    /// The running program with other arguments. Its path holds even after an upgrade has replaced the file.
    package static func thisProgram(_ arguments: [String]) -> ProcessCommand {
        var command: ProcessCommand = ProcessCommand("/proc/self/exe", arguments)
        command.title = "ddbnode"
        return command
    }

    /// The child's environment as C strings. Inherited values keep their bytes, even if those are not UTF-8.
    var environmentEntries: [[CChar]] {
        var changes: [String: String?] = environment
        // Clients wait while the database resolves their host names, so a silent name server gets only a second.
        if getenv("RES_OPTIONS") == nil { changes["RES_OPTIONS"] = "timeout:1 attempts:1" }
        var entries: [[CChar]] = changes.compactMap { name, value in value.map { Array("\(name)=\($0)".utf8CString) } }
        var next: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?> = environ
        while let entry = next.pointee {
            let name: String = String(String(cString: entry).unicodeScalars.prefix { $0 != "=" })
            if changes[name] == nil {
                entries.append(Array(UnsafeBufferPointer(start: entry, count: strlen(entry) + 1)))
            }
            next += 1
        }
        return entries
    }

    /// Runs the command to its end, and returns what it printed.
    @discardableResult package func run(timeoutSeconds: Int = 180) -> Output {
        var lines: [String] = []
        do throws(SystemError) {
            let exit: ProcessExit? = try run(timeoutSeconds: timeoutSeconds) { line in
                if lines.count == Self.outputLinesMax { lines.removeFirst() }
                lines.append(String(decoding: line.prefix(Self.outputLineBytesMax), as: UTF8.self))
            }
            return Output(code: exit?.shellCode ?? 124, text: lines.joined(separator: "\n"))
        } catch { return Output(code: 127, text: "\(error)") }
    }

    /// Passes each line of standard output and error to `receive`. Returns nil if the timeout ended the command.
    package func run(timeoutSeconds: Int, _ receive: ([UInt8]) -> Void) throws(SystemError) -> ProcessExit? {
        let deadlineMs: UInt64 = MonotonicClock.nowMs() + UInt64(timeoutSeconds) * 1000
        let pipe: PipeEnd.Pair = try PipeEnd.makePipe(bytes: Self.pipeBytes)
        let child: ChildProcess = try ChildProcess(self, errors: pipe.writing.descriptor)
        pipe.writing.close()
        pipe.reading.readLines(untilMs: deadlineMs, receive)
        return child.finish(untilMs: deadlineMs)
    }
}
