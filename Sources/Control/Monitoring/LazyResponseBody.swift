import Synchronization

/// A response body that several requests share. It is encoded once, on the thread that first needs it.
package final class LazyResponseBody: Sendable {
    private let write: @Sendable () -> [UInt8]
    private let written = Mutex<[UInt8]?>(nil)

    init(_ write: @escaping @Sendable () -> [UInt8]) { self.write = write }

    package var bytes: [UInt8] {
        written.withLock { written in
            let bytes = written ?? write()
            written = bytes
            return bytes
        }
    }
}
