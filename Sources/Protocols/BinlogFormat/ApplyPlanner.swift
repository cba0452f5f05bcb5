package import ClusterModel

/// A transaction that updates or deletes many rows, which a replica applies slowly if a table has no key.
package struct BulkChange: Equatable, Sendable {
    package let gtid: GTID
    /// Whether the replica can roll the transaction back.
    package let isTransactional: Bool
    /// It is empty for DDL or XA that waits until the temporary indexes of earlier bulk changes are gone.
    package let rowCounts: [TableMap.Name: Int]
}

/// Decides in which form a slave's own database receives each transaction of one binlog dump.
///
/// The applier thread starts with binary logging on. While the slave omits its binlog, the planner inserts statements
/// that switch logging off for row changes in transactional tables, which commit together with the replica's position.
/// Everything else stays logged, because after a crash only the binlog shows whether it was applied.
package struct ApplyPlanner: Sendable {
    package struct Options: Equatable, Sendable {
        /// Whether only the applier's session has logging on, so that the session must never be reset.
        package var controlsLogging: Bool = false
        package var omitsBinlog: Bool = false
        /// Transactions after this sequence number may be merged, if the binlog is omitted.
        package var mergesAfter: UInt64 = 0
        /// This bounds the time for which a replica's position stands still.
        package var mergeCountMax: Int = 256
        /// Bulk changes up to this sequence number are sent without asking.
        package var approvedSequence: UInt64 = .max
        /// The tables that may still have a temporary index.
        package var indexedTables: [TableMap.Name] = []

        package init() {}
    }

    package enum Step: Equatable {
        /// The buffer ends inside the transaction.
        case incomplete
        /// The transaction must wait until `Options.approvedSequence` covers it.
        case awaitsApproval(BulkChange)
        /// The caller sends the transaction unchanged.
        case forward
        /// The planner has sent the transactions that end at this offset.
        case merged(through: GTID, endOffset: Int)
    }

    /// The applier thread may restart unnoticed, with logging on. So logging is switched off again after this many
    /// steps.
    private static let stepsPerSwitch: Int = 100
    /// Tables grow, so their row limits expire.
    private static let limitLifetimeSeconds: UInt32 = 10

    package var options: Options = Options()
    /// The number of changed rows from which a transaction needs approval, for the tables that have been examined.
    package var rowLimits: [TableMap.Name: Int] = [:]

    private let checksum: Checksum
    private var limitsResetAt: UInt32 = 0
    /// Nil until the planner has switched logging.
    private var isLogging: Bool?
    private var stepsSinceSwitch: Int = 0
    /// Nil before the first step. A replica that reconnects inside a transaction expects that transaction first, and
    /// unchanged.
    private var lastSent: GTID?

    package init(checksum: @escaping Checksum) { self.checksum = checksum }

    /// Plans the next step. `bytes` begin with the GTID event of the next transaction, and `limit` is the last sequence
    /// number that may be sent. `send` receives the events that the planner makes.
    package mutating func plan(
        _ bytes: UnsafeRawBufferPointer,
        upTo limit: UInt64,
        send: (UnsafeRawBufferPointer) -> Void
    ) throws(BinlogError)
        -> Step
    {
        let mayMerge = options.omitsBinlog && lastSent != nil
        var merger: TransactionMerger = TransactionMerger(bytes)
        var events: [Range<Int>] = []
        guard let (header, first, rows) = try scanTransaction(bytes, at: 0, &events) else { return .incomplete }
        if let change = unapprovedChange(
            first,
            rows,
            bytes: UnsafeRawBufferPointer(rebasing: bytes[..<(events.last?.upperBound ?? 0)])
        ) {
            return .awaitsApproval(change)
        }

        if mayMerge, !rows.mayBeMixed, first.gtid.sequence > options.mergesAfter, first.gtid.sequence < limit,
            merger.add(first, events: events)
        {
            while merger.count < options.mergeCountMax, let last = merger.lastGTID, last.sequence < limit,
                let (_, next, rows) = try scanTransaction(bytes, at: merger.endOffset, &events),
                Position(last).isFollowed(by: next.gtid), !rows.mayBeMixed,
                rows.bulkChanges.isEmpty || !needsRowCounts(of: next.gtid), merger.add(next, events: events)
            {}
        }
        guard merger.count > 1, let last = merger.lastGTID else {
            beginStep(header, first, rows, send: send)
            return .forward
        }
        try verifyChecksums(UnsafeRawBufferPointer(rebasing: bytes[..<merger.endOffset]))
        beginStep(header, first, rows, send: send)
        merger.forEachEvent(checksum, send)
        lastSent = last
        return .merged(through: last, endOffset: merger.endOffset)
    }

    /// Whether `planLarge` needs the changed rows of this transaction.
    package func needsChangedRows(of gtid: GTID) -> Bool { options.omitsBinlog || needsRowCounts(of: gtid) }

    private func needsRowCounts(of gtid: GTID) -> Bool { gtid.sequence > options.approvedSequence }

    /// Plans a transaction that no buffer can hold.
    package mutating func planLarge(
        _ header: EventHeader,
        _ first: GTIDEvent,
        _ rows: ChangedRows,
        send: (UnsafeRawBufferPointer) -> Void
    ) -> Step {
        if let change = unapprovedChange(first, rows) { return .awaitsApproval(change) }
        beginStep(header, first, rows, send: send)
        return .forward
    }

    /// - Parameter bytes: the transaction's events, if a buffer holds them.
    private func unapprovedChange(_ first: GTIDEvent, _ rows: ChangedRows, bytes: UnsafeRawBufferPointer? = nil)
        -> BulkChange?
    {
        guard needsRowCounts(of: first.gtid) else { return nil }
        guard first.isDataChange else {
            // DDL could copy the index or fail on it. A prepared XA transaction would keep it until a later transaction
            // is applied.
            let meetsIndex = options.indexedTables.contains { table in bytes.map { Self.mayName(table, in: $0) } ?? true
            }
            return meetsIndex ? BulkChange(gtid: first.gtid, isTransactional: false, rowCounts: [:]) : nil
        }
        let counts = rows.bulkChanges
        return counts.isEmpty
            ? nil
            : BulkChange(
                gtid: first.gtid,
                isTransactional: first.isTransactional && !rows.mayBeMixed,
                rowCounts: counts
            )
    }

    /// Returns false only if no table map has the table, and no statement can spell its name.
    private static func mayName(_ name: TableMap.Name, in bytes: UnsafeRawBufferPointer) -> Bool {
        let isWordByte: (UInt8) -> Bool = {
            (0x61...0x7a).contains($0 | 0x20) || (0x30...0x39).contains($0) || $0 == 0x5f
        }
        // A version comment's number may adjoin the name.
        let folded: (any Collection<UInt8>) -> [UInt8] = {
            Array($0).drop { (0x30...0x39).contains($0) }.map { $0 | 0x20 }
        }
        // Other names have different bytes in some character sets and quoting styles.
        guard name.table.utf8.allSatisfy(isWordByte) else { return true }
        let wanted = folded(name.table.utf8)
        var rest = bytes
        while let header = EventHeader(rest) {
            let event = UnsafeRawBufferPointer(rebasing: rest[..<header.eventBytes])
            switch header.type {
            case .queryCompressed: return true
            case .tableMap: if TableMap(event)?.name == name { return true }
            case .query:
                guard let text = try? QueryEvent.textRange(header, head: event) else { return true }
                if event[text].split(whereSeparator: { !isWordByte($0) }).contains(where: { folded($0) == wanted }) {
                    return true
                }
            default: break
            }
            rest = UnsafeRawBufferPointer(rebasing: rest[header.eventBytes...])
        }
        return false
    }

    private mutating func beginStep(
        _ header: EventHeader,
        _ first: GTIDEvent,
        _ rows: ChangedRows,
        send: (UnsafeRawBufferPointer) -> Void
    ) {
        if first.isDDL || header.timestamp / Self.limitLifetimeSeconds > limitsResetAt {
            rowLimits = [:]
            limitsResetAt = header.timestamp / Self.limitLifetimeSeconds
        }
        defer { self.lastSent = first.gtid }
        let mustLog = !options.omitsBinlog || !first.changesOnlyTransactionalRows || rows.mayBeMixed
        stepsSinceSwitch += 1
        // After a reconnect, the applier may still have logging off.
        let isUncertain =
            options.omitsBinlog && (isLogging == nil || !mustLog && stepsSinceSwitch > Self.stepsPerSwitch)
        let isPresumedLogging: Bool = isLogging ?? true
        guard let lastSent, isUncertain || mustLog != isPresumedLogging else { return }
        isLogging = mustLog
        stepsSinceSwitch = 0
        // A replica accepts a statement only after a GTID. Repeating the previous one leaves its position unchanged.
        SyntheticEvent.gtid(lastSent, flags: GTIDEvent.standaloneFlag, timestamp: header.timestamp, checksum: checksum)
            .withUnsafeBytes(send)
        SyntheticEvent.query(
            "SET sql_log_bin=\(mustLog ? 1 : 0)",
            timestamp: header.timestamp,
            serverID: header.serverID,
            checksum: checksum
        )
        .withUnsafeBytes(send)
    }

    /// Finds the events of the transaction that begins at `start`. Returns nil if none begins there, or it is
    /// incomplete.
    private func scanTransaction(
        _ bytes: UnsafeRawBufferPointer,
        at start: Int,
        _ events: inout [Range<Int>]
    ) throws(BinlogError) -> (EventHeader, GTIDEvent, ChangedRows)? {
        let head = UnsafeRawBufferPointer(rebasing: bytes[start...])
        guard let first = EventHeader(head), first.type == .gtid else { return nil }
        var tracker = GroupTracker()
        var rows = ChangedRows(limits: rowLimits)
        var offset = start
        events.removeAll(keepingCapacity: true)
        while let header = EventHeader(UnsafeRawBufferPointer(rebasing: bytes[offset...])),
            header.eventBytes <= bytes.count - offset
        {
            try header.checkLength()
            let event = UnsafeRawBufferPointer(rebasing: bytes[offset..<(offset + header.eventBytes)])
            events.append(offset..<(offset + header.eventBytes))
            offset += header.eventBytes
            rows.add(event, header.type)
            if case .groupEnded = try tracker.received(header, head: event) {
                return (first, try GTIDEvent(event: head, header: first), rows)
            }
        }
        return nil
    }

    private func verifyChecksums(_ bytes: UnsafeRawBufferPointer) throws(BinlogError) {
        var rest = bytes
        while let header = EventHeader(rest) {
            guard verifyChecksum(event: UnsafeRawBufferPointer(rebasing: rest[..<header.eventBytes]), checksum) else {
                throw .badChecksum
            }
            rest = UnsafeRawBufferPointer(rebasing: rest[header.eventBytes...])
        }
    }
}
