import CSystem
import Glibc
import SystemIO

/// An operator's program, run for a limited time on a thread of its own. Nothing that it has started outlives it.
package enum BoundedCommand {
    /// - Parameters:
    ///   - words: for `env`: variables, then the program and its arguments.
    ///   - input: at most what a pipe holds, 64 KiB.
    ///   - log: takes its output.
    ///   - done: hears on any thread what went wrong, or nil.
    package static func run(
        _ words: [String], input: [UInt8], in directory: String, log: String, milliseconds: Int, done: @escaping @Sendable (String?) -> Void
    ) {
        SystemThread.run(failed: { done("\($0)") }) { () throws(ServerProblem) in
            let pipe = try filledPipe(input)
            defer { close(pipe) }
            let child = try ChildProcess("/usr/bin/env", words, in: directory, input: pipe, log: try ServerLog(path: log))
            let hasEnded = child.wait(stop: nil, untilMs: System.monotonicMs() + UInt64(milliseconds)) == .exit
            kill(-child.pid, SIGKILL)
            let end = child.reap()
            done(!hasEnded ? "it was killed after \(milliseconds) ms" : end == ChildProcess.success ? nil : "it \(end)")
        }
    }

    /// Its reading end.
    private static func filledPipe(_ bytes: [UInt8]) throws(ServerProblem) -> Int32 {
        var ends: [Int32] = [-1, -1]
        try System.call("make", "a pipe") { ddb_pipe(&ends, 64 << 10) }
        defer { close(ends[1]) }
        guard fcntl(ends[1], F_SETFL, O_NONBLOCK) == 0, write(ends[1], bytes, bytes.count) == bytes.count else {
            close(ends[0])
            throw .system(trying: "fill", path: "a pipe", code: EMSGSIZE)
        }
        return ends[0]
    }
}
