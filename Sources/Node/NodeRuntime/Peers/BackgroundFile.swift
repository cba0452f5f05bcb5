import DataDirectory
import Dispatch
import EventLoop
import NodeLogging
import SystemIO

/// A checksummed file that only the next start reads. It is replaced off the loop, so that a disk that hangs stops no
/// session.
@LoopActor final class BackgroundFile {
    private static let queue: DispatchQueue = DispatchQueue(label: "ddbnode.files")
    private static let stalledAfterMs: Int = 10_000

    private let loop: EventLoop
    private let path: String
    private let log: NodeLog
    private let failureMessage: String
    /// The latest text, until its write begins.
    private var pendingText: String?
    private var writingSinceMs: Int?

    init(_ loop: EventLoop, path: String, log: NodeLog, failureMessage: String) {
        self.loop = loop
        self.path = path
        self.log = log
        self.failureMessage = failureMessage
    }

    var isStalled: Bool { writingSinceMs.map { EventLoop.nowMs() - $0 >= Self.stalledAfterMs } ?? false }

    func replace(with text: String) {
        pendingText = text
        writePending()
    }

    private func writePending() {
        guard writingSinceMs == nil, let text = pendingText.take() else { return }
        writingSinceMs = EventLoop.nowMs()
        loop.run(on: Self.queue) { [path] () -> SystemError? in
            do throws(SystemError) { try TextFile.replaceChecksummed(path, with: text) } catch { return error }
            return nil
        } done: { [self] error in
            writingSinceMs = nil
            if let error { log.warning("\(failureMessage)", ["error": "\(error)"]) }
            writePending()
        }
    }
}
