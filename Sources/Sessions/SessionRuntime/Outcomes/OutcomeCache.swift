import ClusterModel

/// Caches the GTIDs of the most recent transactions with IDs, and tracks which are not yet stored in the outcomes
/// table.
struct OutcomeCache {
    struct Entry: Equatable {
        let id: TransactionID
        let gtid: GTID
    }

    private let entriesMax: Int
    /// Entry number n is at index n modulo `entriesMax`.
    private var ringBuffer: [Entry] = []
    private var entryNumbersByID: [TransactionID: Int] = [:]
    private var addedCount = 0
    private var firstUnstoredNumber = 0

    init(entriesMax: Int) { self.entriesMax = entriesMax }

    subscript(id: TransactionID) -> GTID? { entryNumbersByID[id].map { ringBuffer[$0 % entriesMax].gtid } }

    mutating func add(_ id: TransactionID, _ gtid: GTID) {
        let place = addedCount % entriesMax
        if ringBuffer.count < entriesMax {
            ringBuffer.append(Entry(id: id, gtid: gtid))
        } else {
            let old = ringBuffer[place]
            if entryNumbersByID[old.id] == addedCount - entriesMax { entryNumbersByID[old.id] = nil }
            ringBuffer[place] = Entry(id: id, gtid: gtid)
        }
        entryNumbersByID[id] = addedCount
        addedCount += 1
        firstUnstoredNumber = max(firstUnstoredNumber, addedCount - entriesMax)
    }

    /// Returns up to `most` of the oldest unstored entries, and the value to pass to `markStored(upTo:)` once they are
    /// stored.
    func unstoredEntries(atMost most: Int) -> (entries: [Entry], end: Int) {
        let end = min(addedCount, firstUnstoredNumber + most)
        let entries = (firstUnstoredNumber..<end).compactMap { number in
            let entry = ringBuffer[number % entriesMax]
            // If an ID was added more than once, only its latest entry counts.
            return entryNumbersByID[entry.id] == number ? entry : nil
        }
        return (entries, end)
    }

    mutating func markStored(upTo end: Int) { firstUnstoredNumber = max(firstUnstoredNumber, min(end, addedCount)) }
}
