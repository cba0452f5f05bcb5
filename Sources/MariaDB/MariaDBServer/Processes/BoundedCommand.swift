package import ClusterModel
import Glibc
package import SystemIO

/// Runs an operator's command on its own thread, with a timeout. Its process group is killed when it ends.
package enum BoundedCommand {
    /// - Parameters:
    ///   - input: the standard input, limited to the pipe's capacity of 64 KiB.
    ///   - log: the path of the file that receives the output.
    ///   - done: called on any thread.
    package static func run(
        _ command: ProcessCommand,
        input: [UInt8],
        log: String,
        milliseconds: Int,
        done: @escaping @Sendable (StepResult) -> Void
    ) {
        SystemThread.run(failed: { done(.failure("\($0)")) }) { () throws(MariaDBServerError) in
            let pipe: PipeEnd = try filledPipe(input)
            defer { pipe.close() }
            let child: ChildProcess = try System.start(command, input: pipe.descriptor, log: try ServerLog(path: log))
            let hasEnded: Bool = child.wait(stop: nil, untilMs: MonotonicClock.nowMs() + UInt64(milliseconds)) == .exit
            let exit: ProcessExit = child.terminate(graceMs: 0)
            guard hasEnded else { return done(.failure("it was killed after \(milliseconds) ms")) }
            done(exit.isSuccess ? .succeeded : .failure("it \(exit)"))
        }
    }

    /// Creates a pipe that contains `bytes` and returns its read end.
    private static func filledPipe(_ bytes: [UInt8]) throws(MariaDBServerError) -> PipeEnd {
        let pipe: PipeEnd.Pair = try System.makePipe(bytes: 64 << 10)
        defer { pipe.writing.close() }
        pipe.writing.makeNonBlocking()
        guard write(pipe.writing.descriptor, bytes, bytes.count) == bytes.count else {
            throw .system(trying: "fill", path: "a pipe", code: EMSGSIZE)
        }
        return pipe.reading
    }
}
