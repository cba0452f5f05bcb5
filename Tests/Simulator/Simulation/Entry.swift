import ClusterModel
import Consensus

/// A transaction: its GTID, and the unique value that a client wrote.
struct Entry: Equatable {
    let server: UInt32
    let sequence: UInt64
    /// 0: a marker.
    let value: Int
    /// How long a link takes to pass it.
    var passUs = 0

    var gtid: GTID { GTID(domain: 0, server: server, sequence: sequence) }
    var position: Position { Position(gtid) }
}

extension [Entry] {
    var end: Position { last?.position ?? .start }
}

/// A node's log on its disk, with who wrote it. A prefix of it is durable.
struct EntryLog {
    private(set) var entries: [Entry] = []
    private(set) var history = LogHistory(isComplete: true)
    /// How many of them a crash leaves for sure.
    private(set) var durable = 0
    /// Grows when something is cut: a sync that began before says nothing of what came after.
    private(set) var cuts = 0
    /// The number of entries that the node can no longer read. Only the checks still see them.
    private(set) var purgedCount: Int = 0

    var count: Int { entries.count }
    var end: Position { position(entries.count) }
    /// The position after which the journal begins, or nil if it is empty.
    var startsAfter: Position? { purgedCount < count ? position(purgedCount) : nil }

    func position(_ count: Int) -> Position { count == 0 ? .start : entries[count - 1].position }

    /// How many entries there are up to this position; nil when it is none of them.
    func count(upTo position: Position) -> Int? {
        if position == .start { return 0 }
        var low = 0
        var high = entries.count
        while low < high {
            let middle = (low + high) / 2
            if entries[middle].sequence < position.sequence { low = middle + 1 } else { high = middle }
        }
        return low < entries.count && entries[low].position == position ? low + 1 : nil
    }

    mutating func append(_ entry: Entry) {
        history.append(entry.gtid)
        entries.append(entry)
    }

    mutating func cut(to count: Int) {
        entries.removeSubrange(count...)
        history.truncate(to: position(count))
        durable = min(durable, count)
        cuts += 1
    }

    mutating func purge(upTo count: Int) { purgedCount = max(purgedCount, count) }

    /// Empties the journal, so that it continues a snapshot with these entries.
    mutating func startOver(after contents: [Entry]) {
        cut(to: 0)
        for entry in contents { append(entry) }
        durable = contents.count
        purgedCount = contents.count
    }

    mutating func synced(_ count: Int) { durable = max(durable, count) }

    /// What a follower says of itself: from the last purged entry on.
    func history(from purgedCount: Int) -> LogHistory {
        guard purgedCount > 0 else { return history }
        let first = entries[purgedCount - 1].sequence
        return LogHistory(history.runs.filter { $0.lastSequence >= first }, isComplete: false) ?? history
    }
}
