import Glibc

/// Lets mariadbd itself parse the operator's options, without starting a server.
package enum OptionCheck {
    private static let timeoutMs: UInt64 = 20_000

    /// Returns the errors that mariadbd reports for unknown options and invalid values. The call blocks.
    ///
    /// - Parameter program: the configured mariadbd, or nil to search the standard directories.
    /// - Throws: if mariadbd is missing or cannot be run.
    package static func errors(in settings: [ServerSetting], program: String?) throws(MariaDBServerError) -> [String] {
        let program = try ProgramSearch.findServer(named: program)
        let parent = getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp"
        var template = Array("\(parent)/ddbnode-check-\(String(repeating: "X", count: 6))".utf8CString)
        guard let directory = mkdtemp(&template).map({ String(cString: $0) }) else {
            throw .system(trying: "create a directory in", path: parent, code: errno)
        }
        defer { try? System.removeTree(directory) }
        let log = try ServerLog(path: directory + "/log")
        let help = PipeEnd(try System.call("open", "/dev/null") { open("/dev/null", O_WRONLY | O_CLOEXEC) })
        let options = Arguments.characterSetDefaults(for: settings) + settings.flatMap(\.arguments)
        let arguments = ["--no-defaults"] + options + ["--datadir=\(directory)", "--verbose", "--help"]
        let child = try ChildProcess(program, arguments, in: directory, output: help.descriptor, log: log)
        help.close()
        guard child.wait(stop: nil, untilMs: System.monotonicMs() + timeoutMs) == .exit else {
            child.terminate(graceMs: 0)
            throw .system(trying: "wait for", path: program, code: ETIMEDOUT)
        }
        let end = child.reap()
        guard end != ChildProcess.successDescription else { return [] }
        let errors = log.lastLinesUnredacted().compactMap { line in line.firstRange(of: "[ERROR] ").map { String(line[$0.upperBound...]) } }
        return errors.isEmpty ? ["mariadbd \(end)"] : errors
    }
}
