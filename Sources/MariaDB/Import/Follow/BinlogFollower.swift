import AdminAPI
import BlockingClient
import Glibc

/// Applies the source's transactions to the master's database. Several commit as one, together with the position after
/// the last.
///
/// After an error, the open transaction must be rolled back, and a new follower continues at the recorded position.
final class BinlogFollower {
    private static let batchBytesMax: Int = 1 << 20
    private static let batchAgeMax: Duration = .milliseconds(50)
    private static let accountsInterval: Duration = .seconds(1)

    let stale: StaleObjects
    private let cluster: TargetCluster
    private let record: ImportRecord
    private let source: BlockingConnection
    /// The source's clock minus this machine's, in seconds.
    private let clockOffset: Int
    private var binlog: SourceBinlog
    private var rows: RowApplier
    private var format: [UInt8] = []
    /// The steps of complete transactions, and those of the transaction that is being read. None has been sent yet.
    private var batch: [BinlogTranslator.Step] = [], current: [BinlogTranslator.Step] = []
    private var batchBytes: Int = 0, currentBytes: Int = 0
    private var batchEnd: (position: SourcePosition, fileCreated: UInt32?)
    private var notes: Set<String> = []
    private var isTransactionOpen: Bool = false
    private var lastCommit: ContinuousClock.Instant = .now
    /// An earlier follower may have seen a change that it did not copy.
    private var areAccountsStale: Bool = true
    /// A refused grant may need an object that is still to come.
    private var hasRefusedGrants: Bool = false
    private var lastAccountCopy: ContinuousClock.Instant?
    /// Nil until the first transaction or heartbeat.
    private(set) var lagMs: Int?
    /// The changes that the follower has read since its owner last reset this.
    var changes: SourceBinlog.Changes = SourceBinlog.Changes()

    init(_ cluster: TargetCluster, _ record: ImportRecord) throws(OperationFailure) {
        self.cluster = cluster
        self.record = record
        stale = try StaleObjects(cluster, record)
        batchEnd = try Self.recordedEnd(in: record)
        source = try record.source(cluster).connect()
        rows = try RowApplier(target: record.connection, source: source)
        clockOffset = (Int(try source.textValue("SELECT UNIX_TIMESTAMP()")) ?? 0) - time(nil)
        binlog = try SourceBinlog(record.source(cluster), at: batchEnd.position, fileCreated: batchEnd.fileCreated)
    }

    /// Applies at least until the deadline or the position, and returns between transactions with everything committed.
    ///
    /// - Returns: whether the position has been reached.
    @discardableResult func follow(for duration: Duration, until goal: SourcePosition? = nil) throws(OperationFailure)
        -> Bool
    {
        let deadline = ContinuousClock.now + duration
        var hasArrived: Bool { goal.map { binlog.translator.position >= $0 } ?? false }
        var isRepeating: Bool = false
        repeat {
            do throws(OperationFailure) {
                while binlog.translator.isInTransaction || !hasArrived && ContinuousClock.now < deadline {
                    for step in try binlog.nextSteps() { try perform(step) }
                }
                try commit()
                isRepeating = false
            } catch {
                guard let remedy = rows.remedy else { throw error }
                try rewind(with: remedy)
                isRepeating = true
            }
        } while isRepeating
        try stale.followerReached(batchEnd.position)
        let isDue: Bool = hasArrived || lastAccountCopy.map { $0.duration(to: .now) > Self.accountsInterval } ?? true
        if areAccountsStale, isDue { try copyAccounts() }
        return hasArrived
    }

    /// Returns to the recorded position.
    private func rewind(with remedy: RowApplier.Remedy) throws(OperationFailure) {
        try record.connection.run("ROLLBACK")
        if case .copy(let table) = remedy {
            try stale.add([table])
            let note: String =
                """
                \(table.quoted) was copied again, because a virtual column has hidden a changed row. Give it a primary \
                key.
                """
            try record.commit([.notes: record.notes(adding: [note])])
            objectsWereCopied(stale.tables)
        }
        batch = []
        current = []
        batchBytes = 0
        currentBytes = 0
        isTransactionOpen = false
        batchEnd = try Self.recordedEnd(in: record)
        binlog = try SourceBinlog(record.source(cluster), at: batchEnd.position, fileCreated: batchEnd.fileCreated)
        rows = try RowApplier(target: record.connection, source: source)
        if case .separateTables = remedy { rows.separatesTables = true }
    }

    private static func recordedEnd(in record: ImportRecord) throws(OperationFailure) -> (
        position: SourcePosition, fileCreated: UInt32?
    ) {
        guard let position = SourcePosition(record[.position]) else {
            throw OperationFailure("the import has no position; run ddbnode import abort")
        }
        return (position, UInt32(record[.fileCreated]))
    }

    /// Applies all that the source has now, unless that takes longer.
    func catchUp(within duration: Duration) throws(OperationFailure) -> Bool {
        try follow(for: duration, until: SourcePosition(endOf: source))
    }

    func objectsWereCopied(_ tables: Set<QualifiedName>) {
        changes.tables.formUnion(tables)
        changes.hasOtherDDL = true
        rows.schemaChanged()
    }

    /// Accounts are copied as the source has them now. Nothing in the binlog depends on their earlier states.
    private func copyAccounts() throws(OperationFailure) {
        hasRefusedGrants = try !AccountCopy(cluster, record).run(from: source).isEmpty
        areAccountsStale = false
        changes.hasAccounts = true
        lastAccountCopy = .now
    }

    private func perform(_ step: BinlogTranslator.Step) throws(OperationFailure) {
        if step.isChange { changes.hasAny = true }
        switch step {
        case .format(let event):
            try commit()
            format = event
            try record.connection.run(bytes: binlogStatement(event))
        case .rows(let change):
            guard !stale.tables.contains(change.table) else { return }
            current.append(step)
            currentBytes += change.map.count + change.event.count
            guard currentBytes >= Self.batchBytesMax else { return }
            // A large transaction is sent as it arrives. It must be alone, because the source may not complete it.
            try commit()
            try send(current)
            current = []
            currentBytes = 0
        case .savepoint: current.append(step)
        case .definition(let statement): try apply(statement)
        case .accountsChanged: areAccountsStale = true
        case .write(let statement): try skip(statement)
        case .leftOut(let note): notes.insert(note)
        case .discard:
            if isTransactionOpen { try record.connection.run("ROLLBACK") }
            current = []
            currentBytes = 0
            isTransactionOpen = false
        case .boundary:
            if binlog.translator.timestamp > 0 {
                lagMs = max(0, time(nil) + clockOffset - Int(binlog.translator.timestamp) - 1) * 1000
            }
            batch += current
            batchBytes = batchBytes + currentBytes
            batchEnd = (binlog.translator.position, binlog.translator.fileCreated)
            current = []
            currentBytes = 0
            if isTransactionOpen || batchBytes >= Self.batchBytesMax
                || lastCommit.duration(to: .now) >= Self.batchAgeMax
            {
                try commit()
            }
        case .idle:
            try commit()
            lagMs = 0
        }
    }

    private func apply(_ statement: SourceStatement) throws(OperationFailure) {
        try commit()
        let parsed: ParsedStatement = try ParsedStatement(statement, on: source)
        changes.tables.formUnion(parsed.tables)
        changes.hasOtherDDL = changes.hasOtherDDL || parsed.tables.isEmpty
        // The creator of a routine gets privileges on it.
        areAccountsStale = areAccountsStale || hasRefusedGrants || parsed.tables.isEmpty
        try DefinitionApplier(cluster: cluster, record: record, stale: stale, source: source, format: format).apply(
            statement,
            parsed,
            at: batchEnd.position
        )
        rows.schemaChanged()
        lastCommit -= Self.batchAgeMax
    }

    /// A write in statement format can be skipped only if its table will be copied again.
    private func skip(_ statement: SourceStatement) throws(OperationFailure) {
        let tables: [QualifiedName] = try ParsedStatement(statement, on: source).tables
        guard tables.isEmpty || !stale.tables.isSuperset(of: tables) else { return }
        let remedy: String =
            tables.first.map { "and " + RowApplier.recopyAdvice($0) } ?? "run ddbnode import abort, and start again"
        throw OperationFailure(
            """
            the source's binlog has a write\(tables.first.map { " to " + $0.quoted } ?? "") in statement format after \
            \(batchEnd.position); set binlog_format=ROW in its my.cnf and in every session, reconnect the \
            applications, \(remedy)
            """
        )
    }

    private func commit() throws(OperationFailure) {
        let position = batchEnd.position.description
        let created = batchEnd.fileCreated.map(String.init) ?? ""
        guard position != record[.position] || created != record[.fileCreated] else { return }
        try send(batch)
        var changes: [ImportRecord.Key: String] = [.position: position, .fileCreated: created]
        if !notes.isEmpty { changes[.notes] = record.notes(adding: notes.sorted()) }
        try record.commit(changes)
        batch = []
        batchBytes = 0
        notes = []
        isTransactionOpen = false
        lastCommit = .now
    }

    private func send(_ steps: [BinlogTranslator.Step]) throws(OperationFailure) {
        if !isTransactionOpen { try record.connection.run("START TRANSACTION") }
        isTransactionOpen = true
        try rows.send(steps, after: record[.position])
    }
}
