package import ClusterModel

/// The result of one log read: event bytes that fit in a frame, and the last transaction they complete, if the reader
/// knows it.
package struct LogChunk: Sendable {
    package let events: [UInt8]
    package let startsMidEvent: Bool
    package let lastTransaction: Position?

    package init(events: [UInt8], isMore: Bool = false, last: Position? = nil) {
        self.events = events
        self.startsMidEvent = isMore
        self.lastTransaction = last
    }
}
