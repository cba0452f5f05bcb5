import CSystem
import Glibc

/// One end of a pipe to or from a child process. One thread uses it at a time.
package final class PipeEnd {
    package typealias Pair = (reading: PipeEnd, writing: PipeEnd)

    package enum TransferResult: Equatable {
        case transferred(Int)
        case otherEndClosed
        case stopRequested
    }

    /// `readLines` drops the rest of a longer line.
    static let lineBytesMax: Int = 16 << 20

    package private(set) var descriptor: Int32

    package init(_ descriptor: Int32) { self.descriptor = descriptor }

    deinit { close() }

    package func close() {
        if descriptor >= 0 { Glibc.close(descriptor) }
        descriptor = -1
    }

    /// Creates a pipe with a capacity of `bytes`, if the kernel allows it.
    package static func makePipe(bytes: Int32) throws(SystemError) -> Pair {
        var ends: [Int32] = [-1, -1]
        guard ddb_pipe(&ends, bytes) == 0 else { throw SystemError("pipe") }
        return (PipeEnd(ends[0]), PipeEnd(ends[1]))
    }

    /// Opens /dev/null for writing.
    package static func nullDevice() throws(SystemError) -> PipeEnd {
        let descriptor: Int32 = open("/dev/null", O_WRONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw SystemError("open /dev/null") }
        return PipeEnd(descriptor)
    }

    /// Affects only this end. The child's end stays blocking.
    package func makeNonBlocking() { _ = fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | Int32(O_NONBLOCK)) }

    /// Reads the available bytes, waiting until there is at least one. The end must be non-blocking.
    package func read(into bytes: UnsafeMutableRawBufferPointer, stop: StopRequest) throws(SystemError)
        -> TransferResult
    {
        try transfer("read", stop, POLLIN) { Glibc.read(descriptor, bytes.baseAddress, bytes.count) }
    }

    /// Writes as many bytes as fit, waiting until at least one does. The end must be non-blocking.
    package func write(_ bytes: UnsafeRawBufferPointer, stop: StopRequest) throws(SystemError) -> TransferResult {
        try transfer("write", stop, POLLOUT) { Glibc.write(descriptor, bytes.baseAddress, bytes.count) }
    }

    /// Passes on each line without its line break, until the other end closes or the deadline passes.
    package func readLines(untilMs: UInt64 = .max, _ receive: ([UInt8]) -> Void) {
        var chunk: [UInt8] = [UInt8](repeating: 0, count: 64 << 10)
        var line: [UInt8] = []
        while MonotonicClock.nowMs() < untilMs,
            WaitOutcome.waitForFirst(stop: nil, readable: descriptor, untilMs: untilMs) == .readable
        {
            let count: Int = Glibc.read(descriptor, &chunk, chunk.count)
            if count < 0, errno == EINTR || errno == EAGAIN { continue }
            guard count > 0 else { break }
            for (index, part) in chunk[..<count].split(separator: 0x0A, omittingEmptySubsequences: false).enumerated() {
                if index > 0 {
                    receive(line)
                    line = []
                }
                line += part.prefix(Self.lineBytesMax - line.count)
            }
        }
        if !line.isEmpty { receive(line) }
    }

    private func transfer(_ call: String, _ stop: StopRequest, _ events: Int32, _ body: () -> Int) throws(SystemError)
        -> TransferResult
    {
        while true {
            if stop.isRequested { return .stopRequested }
            let count: Int = body()
            if count > 0 { return .transferred(count) }
            if count == 0 || errno == EPIPE { return .otherEndClosed }
            guard errno == EAGAIN || errno == EINTR else { throw SystemError(call) }
            var watched: [pollfd] = [
                pollfd(fd: descriptor, events: Int16(events), revents: 0),
                pollfd(fd: stop.descriptor, events: Int16(POLLIN), revents: 0),
            ]
            _ = poll(&watched, 2, -1)
        }
    }
}
