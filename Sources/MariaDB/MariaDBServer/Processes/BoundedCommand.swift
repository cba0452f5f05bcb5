import CSystem
import Glibc
import SystemIO

/// Runs an operator's command on its own thread, with a timeout. Its process group is killed when it ends.
package enum BoundedCommand {
    /// - Parameters:
    ///   - words: the arguments for `env`: variables, then the program and its arguments.
    ///   - input: the standard input, limited to the pipe's capacity of 64 KiB.
    ///   - log: the path of the file that receives the output.
    ///   - done: called on any thread with an error message, or nil on success.
    package static func run(
        _ words: [String], input: [UInt8], in directory: String, log: String, milliseconds: Int, done: @escaping @Sendable (String?) -> Void
    ) {
        SystemThread.run(failed: { done("\($0)") }) { () throws(MariaDBServerError) in
            let pipe = try filledPipe(input)
            defer { close(pipe) }
            let child = try ChildProcess("/usr/bin/env", words, in: directory, input: pipe, log: try ServerLog(path: log))
            let hasEnded = child.wait(stop: nil, untilMs: System.monotonicMs() + UInt64(milliseconds)) == .exit
            kill(-child.pid, SIGKILL)
            let end = child.reap()
            done(!hasEnded ? "it was killed after \(milliseconds) ms" : end == ChildProcess.successDescription ? nil : "it \(end)")
        }
    }

    /// Creates a pipe that contains `bytes` and returns its read end.
    private static func filledPipe(_ bytes: [UInt8]) throws(MariaDBServerError) -> Int32 {
        var ends: [Int32] = [-1, -1]
        try System.call("create", "a pipe") { ddb_pipe(&ends, 64 << 10) }
        defer { close(ends[1]) }
        guard fcntl(ends[1], F_SETFL, O_NONBLOCK) == 0, write(ends[1], bytes, bytes.count) == bytes.count else {
            close(ends[0])
            throw .system(trying: "fill", path: "a pipe", code: EMSGSIZE)
        }
        return ends[0]
    }
}
