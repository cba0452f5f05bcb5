import CSystem
import Glibc

/// One end of a pipe to or from a child process, used by a single thread. A stop request interrupts every wait.
final class PipeEnd {
    private(set) var descriptor: Int32

    init(_ descriptor: Int32) { self.descriptor = descriptor }

    deinit { close() }

    func close() {
        if descriptor >= 0 { Glibc.close(descriptor) }
        descriptor = -1
    }

    /// Creates a pipe with a capacity of `bytes`, if the kernel allows it.
    static func makePipe(bytes: Int32) throws(MariaDBServerError) -> (reading: PipeEnd, writing: PipeEnd) {
        var ends: [Int32] = [-1, -1]
        try System.call("create", "a pipe") { ddb_pipe(&ends, bytes) }
        return (PipeEnd(ends[0]), PipeEnd(ends[1]))
    }

    /// Affects only this end. The child's end stays blocking.
    func makeNonBlocking() { _ = fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | Int32(O_NONBLOCK)) }

    enum TransferResult: Equatable {
        case transferred(Int)
        case otherEndClosed
        case stopRequested
    }

    /// Reads the available bytes, waiting until there is at least one.
    func read(into bytes: UnsafeMutableRawBufferPointer, stop: StopRequest) throws(MariaDBServerError) -> TransferResult {
        try transfer("read from", stop, POLLIN) { Glibc.read(descriptor, bytes.baseAddress, bytes.count) }
    }

    /// Writes as many bytes as fit, waiting until at least one does.
    func write(_ bytes: UnsafeRawBufferPointer, stop: StopRequest) throws(MariaDBServerError) -> TransferResult {
        try transfer("write to", stop, POLLOUT) { Glibc.write(descriptor, bytes.baseAddress, bytes.count) }
    }

    private func transfer(_ trying: String, _ stop: StopRequest, _ events: Int32, _ body: () -> Int) throws(MariaDBServerError) -> TransferResult {
        while true {
            if stop.isRequested { return .stopRequested }
            let count = body()
            if count > 0 { return .transferred(count) }
            if count == 0 || errno == EPIPE { return .otherEndClosed }
            guard errno == EAGAIN || errno == EINTR else { throw .system(trying: trying, path: "a pipe", code: errno) }
            var watched = [pollfd(fd: descriptor, events: Int16(events), revents: 0), pollfd(fd: stop.descriptor, events: Int16(POLLIN), revents: 0)]
            _ = poll(&watched, 2, -1)
        }
    }
}
