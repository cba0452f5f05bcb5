package import BinlogFormat
package import ClusterModel
package import SystemIO

/// A transaction that the slave's database must not receive until the node has looked at its tables.
package struct ShapeCheck: Sendable {
    package let gtid: GTID
    /// The last DDL before the transaction, which the database must apply first.
    package let ddlSequence: UInt64
    /// It is empty if the transaction waits only for that DDL.
    package let shapes: [TableShape]
}

/// The finding that the tables of one transaction have the shapes of its rows.
package struct ShapeApproval: Sendable {
    package let gtid: GTID
    /// The shapes that later transactions may rely on, each with the state of its table's definition file before the
    /// comparison.
    package let stamps: [TableShape: FileStamp?]

    package init(gtid: GTID, stamps: [TableShape: FileStamp?]) {
        self.gtid = gtid
        self.stamps = stamps
    }
}

/// Lets a transaction through to the slave's database only if each of its tables is known to have the shape of its
/// rows.
///
/// A comparison holds until the table's definition file changes, which also reveals DDL that is in no log.
package struct ShapeGate {
    private enum Evidence {
        case file(FileStamp)
        /// The node cannot see the files of its database. Later DDL ends this evidence too.
        case recent(untilMs: UInt64, ddlSequence: UInt64)
    }

    private static let evidenceWithoutFileMs: UInt64 = 10_000
    private static let shapeCountMax: Int = 100_000

    /// All transactions up to this sequence number may be sent.
    private(set) var passedSequence: UInt64
    /// The transaction at which the last scan has stopped.
    private(set) var pendingCheck: ShapeCheck?
    package var appliedSequence: UInt64 = 0

    private var ddlSequence: UInt64
    private var evidence: [TableShape: Evidence] = [:]
    private var approvedGTID: GTID?

    /// The transaction that is being scanned, and the shapes that keep it from passing.
    private var transaction: GTIDEvent?
    private var uncheckedShapes: Set<TableShape> = []
    /// The table maps that this scan has examined, by table ID. Most transactions repeat them.
    private var examinedMaps: [UInt64: [UInt8]] = [:]

    /// The database's relay log may have DDL up to the position at which it begins to read.
    package init(after position: Position) {
        passedSequence = position.sequence
        ddlSequence = position.sequence
    }

    /// Whether another scan would stop at the same transaction.
    var isWaiting: Bool {
        guard let pendingCheck else { return false }
        return pendingCheck.shapes.isEmpty
            ? appliedSequence < pendingCheck.ddlSequence : approvedGTID != pendingCheck.gtid
    }

    package mutating func approve(_ approval: ShapeApproval) {
        guard approvedGTID != approval.gtid else { return }
        approvedGTID = approval.gtid
        if evidence.count > Self.shapeCountMax { evidence = [:] }
        let recent: Evidence = .recent(
            untilMs: MonotonicClock.nowMs() + Self.evidenceWithoutFileMs,
            ddlSequence: ddlSequence
        )
        for (shape, stamp) in approval.stamps { evidence[shape] = stamp.map(Evidence.file) ?? recent }
    }

    // MARK: Scanning

    mutating func beginScan() {
        pendingCheck = nil
        transaction = nil
        uncheckedShapes = []
        examinedMaps.removeAll(keepingCapacity: true)
    }

    /// Examines the next complete event. Returns false if the scan is over.
    mutating func examine(_ event: UnsafeRawBufferPointer, _ header: EventHeader, upTo limit: UInt64) -> Bool {
        if header.type == .gtid {
            endTransaction()
            // The reader reports a malformed event when it gets there.
            guard pendingCheck == nil, let next = try? GTIDEvent(event: event, header: header),
                next.gtid.sequence <= limit
            else { return false }
            transaction = next
            return true
        }
        // CREATE TABLE … SELECT defines the table that it fills.
        guard header.type == .tableMap, let transaction, !transaction.isDDL else { return true }
        if let approvedGTID, approvedGTID == transaction.gtid { return true }
        guard appliedSequence >= ddlSequence else {
            pendingCheck = ShapeCheck(gtid: transaction.gtid, ddlSequence: ddlSequence, shapes: [])
            self.transaction = nil
            return false
        }
        examineMap(event)
        return true
    }

    /// Call this if the scan has reached the end of the journal file.
    mutating func endTransaction() {
        guard let ended = transaction.take() else { return }
        guard uncheckedShapes.isEmpty else {
            pendingCheck = ShapeCheck(gtid: ended.gtid, ddlSequence: ddlSequence, shapes: Array(uncheckedShapes))
            return
        }
        passedSequence = ended.gtid.sequence
        guard ended.isDDL else { return }
        ddlSequence = ended.gtid.sequence
        examinedMaps = [:]
    }

    private mutating func examineMap(_ event: UnsafeRawBufferPointer) {
        guard let id = TableMap.tableID(event) else { return }
        let body: UnsafeRawBufferPointer = TableMap.body(of: event)
        guard examinedMaps[id]?.hasSameBytes(as: body) != true else { return }
        examinedMaps[id] = Array(body)
        guard let shape = TableShape(event), !shape.isSystemTable, !isKnown(shape) else { return }
        uncheckedShapes.insert(shape)
    }

    private func isKnown(_ shape: TableShape) -> Bool {
        switch evidence[shape] {
        case .file(let stamp)?: stamp.isCurrent
        case .recent(let untilMs, let lastDDL)?: lastDDL == ddlSequence && MonotonicClock.nowMs() < untilMs
        case nil: false
        }
    }
}
