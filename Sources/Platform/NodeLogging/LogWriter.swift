import Dispatch
import Glibc
import Synchronization

/// Writes lines to a descriptor on a background queue, so that a slow reader never blocks the caller.
///
/// Lines are written whole and in order. The buffer is bounded: excess lines are dropped and replaced by a notice with
/// their count.
package final class LogWriter: Sendable {
    package static let standardError = LogWriter(STDERR_FILENO)
    package static let exitFlushTimeoutMs = 1000

    static let bufferedBytesMax = 256 << 10
    /// Writes to a pipe are atomic up to this size, even with other writers.
    private static let atomicWriteBytesMax = Int(PIPE_BUF)

    private struct State {
        var queuedLines: [[UInt8]] = []
        /// The size of `queuedLines` plus the lines that are being written.
        var bufferedBytes = 0
        /// The number of lines dropped since the last notice.
        var droppedLineCount = 0
        var isWriting = false
        /// Prints lines without disturbing an interactive prompt. Returns false if this writer should write them
        /// itself.
        var printAbovePrompt: (@Sendable ([UInt8]) -> Bool)?
        var formatDroppedNotice: @Sendable (Int) -> [UInt8] = {
            Array("\($0) log lines were dropped: standard error was not read\n".utf8)
        }

        mutating func enqueue(_ line: [UInt8]) {
            queuedLines.append(line)
            bufferedBytes += line.count
        }

        mutating func makeDroppedNotice() -> [UInt8] {
            defer { droppedLineCount = 0 }
            return formatDroppedNotice(droppedLineCount)
        }
    }

    private let descriptor: Int32
    private let state = Mutex(State())
    private let queue = DispatchQueue(label: "ddbnode.log")

    package init(_ descriptor: Int32) { self.descriptor = descriptor }

    func setDroppedNotice(_ line: @escaping @Sendable (Int) -> [UInt8]) {
        state.withLock { $0.formatDroppedNotice = line }
    }

    /// Shares the terminal with an interactive prompt. Each chunk is first offered to `screen`, on the log's queue.
    package func shareTerminal(with screen: @escaping @Sendable ([UInt8]) -> Bool) {
        state.withLock { $0.printAbovePrompt = screen }
    }

    /// Queues a line, which must include its line ending. Never blocks.
    package func write(_ line: [UInt8]) {
        let begins = state.withLock { state in
            // After a drop, accept lines only once the buffer is half empty. Otherwise the log would alternate between
            // lines and drop notices.
            guard
                state.bufferedBytes + line.count
                    <= (state.droppedLineCount > 0 ? Self.bufferedBytesMax / 2 : Self.bufferedBytesMax)
            else {
                state.droppedLineCount += 1
                return false
            }
            if state.droppedLineCount > 0 { state.enqueue(state.makeDroppedNotice()) }
            state.enqueue(line)
            defer { state.isWriting = true }
            return !state.isWriting
        }
        if begins { queue.async { self.writeQueuedLines() } }
    }

    package func write(_ text: String) { write(Array(text.utf8)) }

    /// Waits up to `milliseconds` for all queued lines to be written.
    package func flush(milliseconds: Int = LogWriter.exitFlushTimeoutMs) {
        let done = DispatchSemaphore(value: 0)
        queue.async { done.signal() }
        _ = done.wait(timeout: .now() + .milliseconds(milliseconds))
    }

    private func writeQueuedLines() {
        while let lines = dequeueLines() {
            var piece: [UInt8] = []
            for line in lines {
                if piece.count + line.count > Self.atomicWriteBytesMax { writeChunk(&piece) }
                piece += line
            }
            writeChunk(&piece)
        }
    }

    /// Removes and returns the queued lines. Returns nil if there are none, in which case the next `write` restarts the
    /// writer.
    private func dequeueLines() -> [[UInt8]]? {
        state.withLock { state in
            if state.queuedLines.isEmpty, state.droppedLineCount > 0 { state.enqueue(state.makeDroppedNotice()) }
            let lines = state.queuedLines
            state.queuedLines = []
            state.isWriting = !lines.isEmpty
            return lines.isEmpty ? nil : lines
        }
    }

    /// Writes a chunk, blocking as long as necessary. On a write error, the chunk is discarded.
    private func writeChunk(_ piece: inout [UInt8]) {
        let isTaken = state.withLock(\.printAbovePrompt)?(piece) ?? false
        var rest = isTaken ? [] : piece[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
            if count >= 0 {
                rest = rest.dropFirst(count)
            } else if errno == EAGAIN {
                // Another user of the descriptor has made it non-blocking.
                var wanted = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
                poll(&wanted, 1, -1)
            } else if errno != EINTR {
                break
            }
        }
        let written = piece.count
        state.withLock { $0.bufferedBytes -= written }
        piece = []
    }
}
