import ClusterModel
import NodeCore

/// Caches the GTIDs of the most recent transactions with IDs, and tracks which are not yet stored in the outcomes table.
struct OutcomeCache {
    struct Entry: Equatable {
        let id: TransactionID
        let gtid: GTID
    }

    private let entriesMax: Int
    /// Entry number n is at index n modulo `entriesMax`.
    private var ring: [Entry] = []
    private var numbers: [TransactionID: Int] = [:]
    private var count = 0
    private var stored = 0

    init(entriesMax: Int) { self.entriesMax = entriesMax }

    subscript(id: TransactionID) -> GTID? { numbers[id].map { ring[$0 % entriesMax].gtid } }

    mutating func remember(_ id: TransactionID, _ gtid: GTID) {
        let place = count % entriesMax
        if ring.count < entriesMax {
            ring.append(Entry(id: id, gtid: gtid))
        } else {
            let old = ring[place]
            if numbers[old.id] == count - entriesMax { numbers[old.id] = nil }
            ring[place] = Entry(id: id, gtid: gtid)
        }
        numbers[id] = count
        count += 1
        stored = max(stored, count - entriesMax)
    }

    /// Returns up to `most` of the oldest unstored entries, and the value to pass to `markStored(upTo:)` once they are stored.
    func unstored(atMost most: Int) -> (entries: [Entry], end: Int) {
        let end = min(count, stored + most)
        let entries = (stored..<end).compactMap { number in
            let entry = ring[number % entriesMax]
            // If an ID was added more than once, only its latest entry counts.
            return numbers[entry.id] == number ? entry : nil
        }
        return (entries, end)
    }

    mutating func store(upTo end: Int) { stored = max(stored, min(end, count)) }
}
