import AdminAPI
import EventLoop
import JSONCoding
import SystemIO

/// A running import worker, which is a second process of this program.
@LoopActor final class ImportProcess {
    private nonisolated static let pipeBytes: Int32 = 1 << 20

    private let input: PipeEnd

    /// - Parameter received: receives each message of the worker, and then nil when it has ended.
    init(_ settings: ImportWorkerSettings, received: @escaping @LoopActor @Sendable (ImportWorkerMessage?) -> Void)
        throws(SystemError)
    {
        let pipe: PipeEnd.Pair = try PipeEnd.makePipe(bytes: Self.pipeBytes)
        input = pipe.writing
        input.makeNonBlocking()
        _ = write(JSON.line(settings))
        // From here on, only the new thread uses this end.
        nonisolated(unsafe) let workerInput: PipeEnd = pipe.reading
        let code: Int32? = SystemThread.spawn {
            try? Self.supervise(input: workerInput) { message in LoopActor.post { received(message) } }
            LoopActor.post { received(nil) }
        }
        if let code { throw SystemError("pthread_create", code) }
    }

    /// Blocks until the worker has ended. The kernel kills the worker if this thread ends first.
    private nonisolated static func supervise(input: PipeEnd, _ received: (ImportWorkerMessage) -> Void)
        throws(SystemError)
    {
        let output: PipeEnd.Pair = try PipeEnd.makePipe(bytes: pipeBytes)
        let worker: ChildProcess = try ChildProcess(
            .thisProgram(["import", "worker"]),
            input: input.descriptor,
            output: output.writing.descriptor
        )
        input.close()
        output.writing.close()
        output.reading.readLines { JSON.decode($0, as: ImportWorkerMessage.self).map(received) }
        worker.reap()
    }

    /// Returns false if the worker does not take the request.
    func send(_ request: ImportWorkerRequest) -> Bool { write(JSON.line(request)) }

    private func write(_ line: String) -> Bool {
        (try? FileIO.write(Array((line + "\n").utf8), to: input.descriptor)) != nil
    }

    func stop() { input.close() }
}
