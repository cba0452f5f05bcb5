import AdminAPI
import EventLoop
import SystemIO

/// A running import worker, which is a second process of this program. See `ImportWorker` for its protocol.
@LoopActor final class ImportProcess {
    private nonisolated static let pipeBytes: Int32 = 1 << 16

    private let input: PipeEnd

    /// - Parameter received: receives the words of each line that the worker writes, and then nil when it has ended.
    init(configuration: [[String]], received: @escaping @LoopActor @Sendable ([String]?) -> Void) throws(SystemError) {
        let pipe: PipeEnd.Pair = try PipeEnd.makePipe(bytes: Self.pipeBytes)
        input = pipe.writing
        input.makeNonBlocking()
        _ = send(CommandMessage.encode(configuration))
        // From here on, only the new thread uses this end.
        nonisolated(unsafe) let workerInput: PipeEnd = pipe.reading
        let code: Int32? = SystemThread.spawn {
            try? Self.supervise(input: workerInput) { words in LoopActor.post { received(words) } }
            LoopActor.post { received(nil) }
        }
        if let code { throw SystemError("pthread_create", code) }
    }

    /// Blocks until the worker has ended. The kernel kills the worker if this thread ends first.
    private nonisolated static func supervise(input: PipeEnd, _ received: ([String]) -> Void) throws(SystemError) {
        let output: PipeEnd.Pair = try PipeEnd.makePipe(bytes: pipeBytes)
        let worker: ChildProcess = try ChildProcess(
            .thisProgram(["import", "worker"]), input: input.descriptor, output: output.writing.descriptor)
        input.close()
        output.writing.close()
        output.reading.readLines { received(String(decoding: $0, as: UTF8.self).split(separator: " ").map(String.init)) }
        worker.reap()
    }

    /// Returns false if the worker does not take the line.
    func send(_ line: String) -> Bool { (try? FileIO.write(Array((line + "\n").utf8), to: input.descriptor)) != nil }

    func stop() { input.close() }
}
