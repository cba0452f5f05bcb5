import BinlogFormat
import BlockingClient
import Digests
import Glibc

/// Applies the source's transactions to the master's database. Several commit as one, together with the position after
/// the last.
///
/// After an error, the open transaction must be rolled back, and a new follower continues at the recorded position.
final class BinlogFollower {
    private static let batchBytesMax: Int = 1 << 20
    private static let batchAgeMax: Duration = .milliseconds(50)
    private static let heartbeatNanoseconds: Int = 20_000_000
    private static let purgedErrorNumber: UInt32 = 1236

    private let cluster: TargetCluster
    private let record: ImportRecord
    private let stream: BlockingConnection
    private let packetBytesMax: Int
    /// The source's clock minus this machine's, in seconds.
    private let clockOffset: Int
    private var translator: BinlogTranslator
    private var format: [UInt8] = []
    /// The steps of complete transactions, and those of the transaction that is being read. None has been sent yet.
    private var batch: [BinlogTranslator.Step] = [], current: [BinlogTranslator.Step] = []
    private var batchBytes: Int = 0, currentBytes: Int = 0
    private var batchEnd: (position: SourcePosition, fileCreated: UInt32?)
    private var notes: Set<String> = []
    private var isTransactionOpen: Bool = false
    private var lastCommit: ContinuousClock.Instant = .now
    /// Nil until the first transaction or heartbeat.
    private(set) var lagMs: Int?

    init(_ cluster: TargetCluster, _ record: ImportRecord) throws(OperationFailure) {
        guard let position = SourcePosition(record[.position]) else {
            throw OperationFailure("the import has no position; run ddbnode import abort")
        }
        self.cluster = cluster
        self.record = record
        batchEnd = (position, UInt32(record[.fileCreated]))
        translator = BinlogTranslator(at: position, fileCreated: batchEnd.fileCreated) { Digests.crc32($0, $1) }
        packetBytesMax = Int(try record.connection.textValue("SELECT @@max_allowed_packet")) ?? 0
        stream = try record.source(cluster).connect(timeoutSeconds: 15)
        clockOffset = (Int(try stream.textValue("SELECT UNIX_TIMESTAMP()")) ?? 0) - time(nil)
        try stream.run(
            "SET @master_binlog_checksum=@@GLOBAL.binlog_checksum, @mariadb_slave_capability=4, @master_heartbeat_period=\(Self.heartbeatNanoseconds)"
        )
        // The source disconnects a replica when another with the same ID connects.
        try stream.requestBinlog(file: position.file, offset: position.offset, serverID: .random(in: 1 << 31 ... .max))
    }

    /// Applies at least until the deadline or the position, and returns between transactions with everything committed.
    ///
    /// - Returns: whether the position has been reached.
    @discardableResult func follow(for duration: Duration, until goal: SourcePosition? = nil) throws(OperationFailure)
        -> Bool
    {
        let deadline = ContinuousClock.now + duration
        var hasArrived: Bool { goal.map { translator.position >= $0 } ?? false }
        while translator.isInTransaction || !hasArrived && ContinuousClock.now < deadline {
            for step in try translator.translate(nextEvent()) { try perform(step) }
        }
        try commit()
        return hasArrived
    }

    private func nextEvent() throws(OperationFailure) -> [UInt8] {
        do throws(OperationFailure) { return try stream.nextEvent() } catch {
            guard error.number == Self.purgedErrorNumber else { throw error }
            throw OperationFailure(
                "the source's binlog is purged or unreadable at \(translator.position) (\(error)); run ddbnode import abort, and start again"
            )
        }
    }

    private func perform(_ step: BinlogTranslator.Step) throws(OperationFailure) {
        switch step {
        case .format(let event):
            try commit()
            format = event
            try record.connection.run(bytes: binlogStatement(event))
        case .rows(let events):
            current.append(step)
            currentBytes += events.count
            guard currentBytes >= Self.batchBytesMax else { return }
            // A large transaction is sent as it arrives. It must be alone, because the source may not complete it.
            try commit()
            try send(current)
            current = []
            currentBytes = 0
        case .savepoint: current.append(step)
        case .definition(let statement):
            try commit()
            try DefinitionApplier(cluster: cluster, record: record, format: format).apply(
                statement, at: batchEnd.position)
            lastCommit -= Self.batchAgeMax
        case .leftOut(let note): notes.insert(note)
        case .discard:
            if isTransactionOpen { try record.connection.run("ROLLBACK") }
            current = []
            currentBytes = 0
            isTransactionOpen = false
        case .boundary:
            if translator.timestamp > 0 {
                lagMs = max(0, time(nil) + clockOffset - Int(translator.timestamp) - 1) * 1000
            }
            batch += current
            batchBytes = batchBytes + currentBytes
            batchEnd = (translator.position, translator.fileCreated)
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
        var events: [UInt8] = []
        for step in steps {
            if case .rows(let more) = step { events += more }
            guard case .savepoint(let sql) = step else {
                if events.count >= packetBytesMax / 4 { try send(events: &events) }
                continue
            }
            try send(events: &events)
            // The source has quoted the name by its session's sql_mode.
            let quoting =
                sql.contains("\"")
                ? ["SET @mode=@@sql_mode, sql_mode='ANSI_QUOTES'", sql, "SET sql_mode=@mode"] : [sql]
            for statement in quoting { try record.connection.run(statement) }
        }
        try send(events: &events)
    }

    private func send(events: inout [UInt8]) throws(OperationFailure) {
        guard !events.isEmpty else { return }
        let statement = binlogStatement(events)
        events = []
        guard statement.count < packetBytesMax else {
            throw OperationFailure(
                "a row after \(record[.position]) is too large; raise max_allowed_packet in database.options on all nodes"
            )
        }
        do throws(OperationFailure) { try record.connection.run(bytes: statement) } catch {
            if error.isTransient { throw error }
            // The server's message can quote a row.
            throw OperationFailure(
                "the source's changes after \(record[.position]) fail on the cluster with error \(error.number); if its disk is not full, a write has "
                    + "bypassed the source's binlog: run ddbnode import abort, and start again")
        }
    }
}
