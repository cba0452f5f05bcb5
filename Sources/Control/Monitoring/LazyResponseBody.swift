import Synchronization

/// A response body that several requests share. It is encoded once, on the thread that first needs it.
package final class LazyResponseBody: Sendable {
    private let encode: @Sendable () -> [UInt8]
    private let cachedBytes = Mutex<[UInt8]?>(nil)

    init(_ write: @escaping @Sendable () -> [UInt8]) { self.encode = write }

    package var bytes: [UInt8] {
        cachedBytes.withLock { written in
            let bytes = written ?? encode()
            written = bytes
            return bytes
        }
    }
}
