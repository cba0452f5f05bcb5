package import EventLoop
import Synchronization

/// Passes a dashboard's events from any thread to the loop of its connection.
package final class EventMailbox: Sendable {
    /// The mailbox closes if more bytes than this are unread.
    package static let unreadBytesMax = 4 << 20

    private let state = Mutex<(bytes: [UInt8], reader: LoopPromise<[UInt8]>?, isOpen: Bool)>(([], nil, true))

    package init() {}

    package var isOpen: Bool { state.withLock { $0.isOpen } }
    package func close() { state.withLock { $0 = ([], nil, false) } }

    func add(_ bytes: [UInt8]) { deliver(bytes, to: nil) }

    /// Gives `reader` all buffered bytes, as soon as there are any.
    package func readWhenAvailable(_ reader: LoopPromise<[UInt8]>) { deliver([], to: reader) }

    private func deliver(_ bytes: [UInt8], to reader: LoopPromise<[UInt8]>?) {
        state.withLock { state in
            if state.isOpen { state.bytes += bytes }
            if state.bytes.count > Self.unreadBytesMax { state.isOpen = false }
            state.reader = reader ?? state.reader
            guard !state.bytes.isEmpty, let reader = state.reader.take() else { return }
            reader.fulfill(state.bytes)
            state.bytes = []
        }
    }
}
