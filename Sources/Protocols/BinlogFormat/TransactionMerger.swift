import ClusterModel

/// Joins consecutive transactions that only change rows of transactional tables into one transaction, which has the
/// GTID of the last.
///
/// Each statement keeps its events and its end, so the result is what the master would have logged if one client had
/// run them all in one transaction.
struct TransactionMerger {
    /// The other flags switch checks off, which lets InnoDB load an empty table in a way that lasts for the whole
    /// transaction.
    private static let allowedFlags: UInt8 = RowEvent.statementEndFlag | 0x08

    private(set) var count: Int = 0
    private(set) var lastGTID: GTID?
    /// The offset in `bytes` at which the last transaction ends.
    private(set) var endOffset: Int = 0

    private let bytes: UnsafeRawBufferPointer
    private var gtidEvent: Range<Int> = 0..<0
    private var commitEvent: Range<Int> = 0..<0
    private var statementEvents: [Range<Int>] = []

    init(_ bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    /// Adds the transaction whose events have these ranges. Returns false, and changes nothing, if it cannot be merged.
    mutating func add(_ first: GTIDEvent, events: [Range<Int>]) -> Bool {
        let body = events.dropFirst().dropLast()
        let hasSameWriter: Bool = lastGTID == nil || lastGTID?.serverID == first.gtid.serverID
        guard first.changesOnlyTransactionalRows, hasSameWriter,
            let gtid = events.first, let commit = events.last, type(of: commit) == .xid, body.allSatisfy(isAllowed),
            let last = body.last, let flags = rowFlags(last), flags & RowEvent.statementEndFlag != 0
        else { return false }
        for range in body where type(of: range) != .annotateRows { statementEvents.append(range) }
        count = count + 1
        lastGTID = first.gtid
        endOffset = commit.upperBound
        gtidEvent = gtid
        commitEvent = commit
        return true
    }

    private func isAllowed(_ range: Range<Int>) -> Bool {
        rowFlags(range).map { $0 & ~Self.allowedFlags == 0 }
            ?? (type(of: range) == .annotateRows || type(of: range) == .tableMap)
    }

    /// Returns nil unless the event is an uncompressed row event whose flags fit one byte.
    private func rowFlags(_ range: Range<Int>) -> UInt8? {
        let kind = type(of: range)
        let event = event(range)
        guard kind == .writeRowsV1 || kind == .updateRowsV1 || kind == .deleteRowsV1,
            event.count > TableMap.bodyOffset + checksumBytes, event[RowEvent.flagsOffset + 1] == 0
        else { return nil }
        return event[RowEvent.flagsOffset]
    }

    /// Calls `body` with each event of the merged transaction. The caller must have verified the checksums.
    func forEachEvent(_ checksum: Checksum, _ body: (UnsafeRawBufferPointer) -> Void) {
        var splitter = RowStatementSplitter()
        splitter.forward(event(gtidEvent), nextType: { nil }, checksum, send: body)
        for range in statementEvents {
            splitter.forward(
                event(range),
                nextType: { EventType(rawValue: bytes[range.upperBound + 4]) },
                checksum,
                send: body
            )
        }
        body(event(commitEvent))
    }

    private func event(_ range: Range<Int>) -> UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: bytes[range]) }
    private func type(of range: Range<Int>) -> EventType { EventType(rawValue: bytes[range.lowerBound + 4]) }
}
