package import ClusterModel

/// What was read of a log: the events' bytes, less than a frame may hold, and the last whole transaction up to their end, where the reader knows it.
package struct LogPiece: Sendable {
    package let events: [UInt8]
    /// It begins within an event.
    package let isMore: Bool
    package let last: Position?

    package init(events: [UInt8], isMore: Bool = false, last: Position? = nil) {
        self.events = events
        self.isMore = isMore
        self.last = last
    }
}
