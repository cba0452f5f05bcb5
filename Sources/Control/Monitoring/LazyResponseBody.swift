import Synchronization

/// An answer for many askers, which is written once, by the first who needs it and on that one's thread.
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
