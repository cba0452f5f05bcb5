package import ClusterModel
import Dispatch
package import EventLoop
import Replication

/// A log read from a given position and encoded as link frames.
@LoopActor package protocol LogStream: AnyObject {
    /// Resumes the stream after the consumer paused it by returning false.
    func resume()
    func close()
}

extension BinlogStream: LogStream {}

/// Reads log files on a background queue and encodes them as link frames.
@LoopActor package final class FileStream: LogStream {

    private static let queue = DispatchQueue(label: "ddbnode.log-ship")

    private let loop: EventLoop
    /// Returns the next read operation, or nil if there is nothing to read for now.
    private let nextReadOperation: @LoopActor () -> (@Sendable () throws(JournalProblem) -> LogChunk)?
    /// Returning false pauses the stream until `resume()`.
    private let consumeFrame: @LoopActor (_ frame: [UInt8], _ last: Position?) -> Bool
    private let onFailure: @LoopActor (String) -> Void
    private var isReading = false
    private var consumerHasRoom = true
    private var isClosed = false

    package init(
        _ loop: EventLoop,
        next: @escaping @LoopActor () -> (@Sendable () throws(JournalProblem) -> LogChunk)?,
        take: @escaping @LoopActor ([UInt8], Position?) -> Bool,
        failed: @escaping @LoopActor (String) -> Void
    ) {
        self.loop = loop
        self.nextReadOperation = next
        self.consumeFrame = take
        self.onFailure = failed
    }

    /// Whether all available data has been delivered.
    package var isAtEnd: Bool { !isReading && nextReadOperation() == nil }

    /// Starts the next read if more data is available.
    package func startNextRead() {
        guard !isClosed, !isReading, consumerHasRoom, let read = nextReadOperation() else { return }
        isReading = true
        loop.run(on: Self.queue) {
            Result { () throws(JournalProblem) in try read() }
        } done: { [self] in
            self.readFinished($0)
        }
    }

    private func readFinished(_ result: Result<LogChunk, JournalProblem>) {
        isReading = false
        guard !isClosed else { return }
        switch result {
        case .failure(let problem):
            isClosed = true
            onFailure("\(problem)")
        case .success(let piece):
            if !piece.events.isEmpty {
                var frame: [UInt8] = []
                (piece.startsMidEvent ? Frame.moreEvents(piece.events) : .events(piece.events)).encode(into: &frame)
                consumerHasRoom = consumeFrame(frame, piece.lastTransaction)
            }
            startNextRead()
        }
    }

    package func resume() {
        consumerHasRoom = true
        startNextRead()
    }

    package func close() { isClosed = true }
}

extension FileStream {
    /// Streams the journal after `position`. A new master ships its journal before its database has applied it.
    package static func ofJournal(
        _ loop: EventLoop,
        _ journal: Journal,
        after position: Position,
        take: @escaping @LoopActor ([UInt8]) -> Bool,
        failed: @escaping @LoopActor (String) -> Void
    ) -> FileStream {
        let reader = JournalReader(directory: journal.directory, after: position)
        return FileStream(
            loop,
            next: {
                let index = journal.index
                guard reader.hasUnreadData(in: index) else { return nil }
                return { () throws(JournalProblem) in
                    let isMore = reader.isWithinEvent
                    do throws(JournalReadProblem) {
                        return LogChunk(events: try reader.read(index), isMore: isMore)
                    } catch {
                        throw .readFailed(error)
                    }
                }
            },
            take: { frame, _ in take(frame) },
            failed: failed
        )
    }

    /// Streams a file after `position`. The last frame comes with the position at which the file ends.
    package static func ofFile(
        _ loop: EventLoop,
        _ file: LogFile,
        after position: Position,
        take: @escaping @LoopActor ([UInt8], Position?) -> Bool,
        failed: @escaping @LoopActor (String) -> Void
    ) -> FileStream {
        let cursor = LogFileCursor(file, after: position)
        return FileStream(
            loop,
            next: {
                guard !cursor.isAtEnd else { return nil }
                return { () throws(JournalProblem) in try cursor.readChunk() }
            },
            take: take,
            failed: failed
        )
    }
}
