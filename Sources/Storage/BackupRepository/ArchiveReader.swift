import BinlogFormat
package import BlockingClient
package import ClusterModel

/// Reads a history's transactions in order. It skips overlaps, and fails at a gap.
package struct ArchiveReader {
    package enum Item {
        case format(UnsafeRawBufferPointer)
        /// The time is that of the commit statement.
        case begin(GTID, Moment)
        case event(UnsafeRawBufferPointer)
        case end(GTID)
    }

    private let history: History
    /// The last transaction that was read completely.
    package private(set) var position: Position

    package init(_ history: History, after position: Position) {
        self.history = history
        self.position = position
    }

    /// Reads to the history's end, or until `body` returns false for the beginning of a transaction.
    ///
    /// - Returns: whether `body` has stopped it.
    package mutating func read(_ body: (Item) throws(OperationFailure) -> Bool) throws(OperationFailure) -> Bool {
        var isStopped = false
        let history = self.history
        try history.forEachSegment(after: position.sequence) { segment throws(OperationFailure) in
            guard segment.last.sequence > position.sequence else { return true }
            guard segment.first <= position.sequence + 1 else { throw missing(upTo: segment.first - 1) }
            isStopped = try read(segment, body)
            return !isStopped && position < history.end
        }
        guard isStopped || position >= history.end else { throw missing(upTo: history.end.sequence) }
        return isStopped
    }

    private func missing(upTo sequence: UInt64) -> OperationFailure {
        OperationFailure(
            "the transactions \(position.sequence + 1) to \(sequence) are missing from \(history.repository.location); --to-gtid \(position) restores "
                + "what precedes them")
    }

    private mutating func read(_ segment: History.Segment, _ body: (Item) throws(OperationFailure) -> Bool)
        throws(OperationFailure) -> Bool
    {
        var splitter = EventSplitter()
        var tracker = GroupTracker()
        var isSkipping = false
        var isStopped = false
        var reached = position
        defer { position = reached }
        for (index, name) in segment.objectNames.enumerated() where !isStopped {
            let bytes = try history.repository.read("\(history.id)/\(name)")
            try splitter.feed(index == 0 ? Array(bytes.dropFirst(ArchiveWriter.magic.count)) : bytes) {
                event throws(OperationFailure) in
                guard !isStopped else { return }
                let step = try tracker.step(event)
                if step == .formatDescription { return _ = try body(.format(event)) }
                if case .groupBegan(let gtid) = step {
                    isSkipping = gtid.sequence <= reached.sequence
                    guard
                        isSkipping
                            ? gtid.sequence < reached.sequence || gtid == reached.gtid : reached.isFollowed(by: gtid)
                    else {
                        throw OperationFailure("the object \(name) has \(gtid), which does not continue \(reached)")
                    }
                    // A client can set its session's time to the future.
                    let time = min(Moment(seconds: Int(EventHeader(event)?.timestamp ?? 0)), segment.time)
                    if !isSkipping { isStopped = try !body(.begin(gtid, time)) }
                }
                guard !isSkipping, !isStopped else { return }
                _ = try body(.event(event))
                guard case .groupEnded(let gtid) = step else { return }
                reached = Position(gtid)
                _ = try body(.end(gtid))
            }
        }
        guard isStopped || splitter.isBetweenEvents && tracker.openGroup == nil && reached.gtid == segment.last else {
            throw OperationFailure(
                "the object \(segment.objectNames.last ?? "") does not have the transactions that its name states")
        }
        return isStopped
    }
}
