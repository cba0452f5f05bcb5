import ClusterHarness
import Dispatch
import Glibc
import Synchronization

extension Processes {
    /// What a command said, both kinds of output together, and how it ended.
    struct Ended: Sendable {
        let output: String
        let code: Int32
    }

    /// Runs a shell command to its end.
    @discardableResult static func shell(_ command: String) -> Ended {
        guard let pipe = popen("exec 2>&1 </dev/null; " + command, "r") else { return Ended(output: "", code: -1) }
        var bytes: [UInt8] = []
        while let byte = UInt8(exactly: getc(pipe)) { bytes.append(byte) }
        let status = pclose(pipe)
        return Ended(
            output: String(decoding: bytes, as: UTF8.self),
            code: status & 0x7F == 0 ? status >> 8 & 0xFF : -(status & 0x7F)
        )
    }

    static func quoted(_ text: String) -> String {
        "'" + text.split(separator: "'", omittingEmptySubsequences: false).joined(separator: #"'\''"#) + "'"
    }

    /// Whether there is no such process, or only what is left of it until its parent asks.
    static func isGone(_ pid: pid_t) -> Bool { state(pid).map { $0 == "Z" } ?? true }

    /// Stops it by SIGSTOP, which its threads heed some time after the call.
    static func hold(_ pid: pid_t) throws {
        kill(pid, SIGSTOP)
        try waitUntil("process \(pid) stands still") {
            numbers(in: "/proc/\(pid)/task").allSatisfy { thread in
                state("/proc/\(pid)/task/\(thread)").map { "TZX".contains($0) } ?? true
            }
        }
    }

    /// The letter that the system has for it; nil where there is no such process.
    private static func state(_ pid: pid_t) -> Character? { state("/proc/\(pid)") }

    private static func state(_ folder: String) -> Character? {
        guard let status = Files.text("\(folder)/stat"), let name = status.lastIndex(of: ")") else { return nil }
        return status[name...].dropFirst(2).first
    }

    /// Every process of this machine.
    static func all() -> [pid_t] { numbers(in: "/proc") }

    /// How many entries a folder of numbers has.
    static func count(in path: String) -> Int { numbers(in: path).count }

    private static func numbers(in path: String) -> [pid_t] {
        guard let folder = opendir(path) else { return [] }
        defer { closedir(folder) }
        var numbers: [pid_t] = []
        while let entry = readdir(folder) {
            let name = withUnsafePointer(to: &entry.pointee.d_name) {
                String(cString: UnsafeRawPointer($0).assumingMemoryBound(to: CChar.self))
            }
            if let number = pid_t(name) { numbers.append(number) }
        }
        return numbers
    }

    /// Resident memory in bytes.
    static func memory(_ pid: pid_t) -> Int {
        let pages = Files.text("/proc/\(pid)/statm")?.split(separator: " ").dropFirst().first.flatMap { Int($0) } ?? 0
        return pages * Int(getpagesize())
    }

    static func write(_ text: String, to path: String, mode: mode_t = 0o600) throws {
        let descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode)
        let bytes = Array(text.utf8)
        guard descriptor >= 0, Glibc.write(descriptor, bytes, bytes.count) == bytes.count else {
            throw NotInTime(description: "cannot write \(path): \(errno)")
        }
        close(descriptor)
    }
}

/// A piece of work on a thread of its own, for what must happen while the test goes on.
final class Background<T: Sendable>: Sendable {
    private let result = Mutex<Result<T, any Error>?>(nil)
    private let group = DispatchGroup()

    init(_ body: @escaping @Sendable () throws -> T) {
        DispatchQueue(label: "background").async(group: group) { [self] in
            let outcome = Result { try body() }
            result.withLock { $0 = outcome }
        }
    }

    var isDone: Bool { result.withLock { $0 != nil } }

    /// What came of it.
    func value(within seconds: Double = 60) throws -> T {
        guard group.wait(timeout: .now() + seconds) == .success, let result = result.withLock({ $0 }) else {
            throw NotInTime(description: "background work not done within \(seconds) s")
        }
        return try result.get()
    }
}
