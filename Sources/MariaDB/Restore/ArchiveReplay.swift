import AdminAPI
import BackupRepository
import BinlogFormat
import BlockingClient
import ClusterModel
import Digests
import Glibc
import LocalDatabase
import SchemaCatalog
import StatementGate
import SystemIO

/// Replays archived transactions through the server's own replication thread, by giving them to it as its relay log.
///
/// It restarts the server wherever the master's environment or a global variable changed. The server would store the
/// values of a row in the wrong columns of a table with another shape, so each table is compared with its rows before
/// the server gets them.
final class ArchiveReplay {
    typealias Launcher = (ServerEnvironment) throws(OperationFailure) -> ReplayServer

    /// The relay log is applied and emptied at this size.
    private static let roundBytes: Int = 256 << 20
    /// The names in the table map of `ddbnode.settings`, and their offset.
    private static let settingsTable: [UInt8] = Array("\u{7}ddbnode\0\u{8}settings\0".utf8)
    private static let tableNameOffset: Int = EventHeader.byteCount + 8

    private(set) var server: ReplayServer
    /// The environment of the last transaction that was replayed.
    private(set) var environment: ServerEnvironment
    private(set) var reached: Position
    /// The time of the last transaction that was replayed.
    private(set) var time: Moment?
    private(set) var memoryTables: EmptiedTables = EmptiedTables()
    private(set) var skippedTables: SkippedTables = SkippedTables()
    private var uncheckedTables: UncheckedTables = UncheckedTables()
    /// The transaction that is being read.
    private var transaction: (gtid: GTID, time: Moment)?
    private let plan: RestorePlan
    private let work: String
    private let launch: Launcher
    private let progress: (String) -> Void
    private let meter: RestoreProgress = RestoreProgress("replaying the archive")
    private var transactionCount: Int
    private var relayLog: RelayFile
    /// The ID of `environment`, and that of the next transaction's.
    private var environmentID: String?, nextEnvironmentID: String?
    private var changesSettings: Bool = false
    /// The transactions that the plan skips, and that have not ended yet.
    private var remainingSkips: ArraySlice<GTID>
    private var isSkipping: Bool = false

    init(_ plan: RestorePlan, work: String, progress: @escaping (String) -> Void, launch: @escaping Launcher)
        throws(OperationFailure)
    {
        self.plan = plan
        self.work = work
        self.progress = progress
        self.launch = launch
        environment = plan.base.environment
        reached = plan.base.position
        transactionCount = plan.estimatedTransactionCount
        remainingSkips = plan.skipped[...]
        relayLog = RelayFile(path: work + "/archive")
        server = try launch(environment)
        try prepareServer()
    }

    /// - Parameter reader: one that begins after the base backup.
    func run(_ reader: inout ArchiveReader) throws(OperationFailure) {
        do throws(OperationFailure) { if !plan.isComplete(at: reached) { _ = try reader.read(handle) } } catch {
            // Damage after the target does not matter.
            guard error.isLostObject, plan.isComplete(at: reached) else { throw error }
        }
        if let gtid = remainingSkips.first {
            throw OperationFailure("\(gtid) cannot be skipped, because the archive up to \(reached) does not have it")
        }
        transactionCount = Int(reached.sequence - plan.base.position.sequence)
        try apply()
    }

    private func handle(_ item: ArchiveReader.Item) throws(OperationFailure) -> Bool {
        switch item {
        case .format(let event):
            relayLog.head = [0xFE, 0x62, 0x69, 0x6E] + event
            progress("reading the archive after \(reached)")
        case .environment(let id): nextEnvironmentID = id
        case .begin(let gtid, let committed):
            guard try plan.includes(gtid, committed: committed) else { return false }
            if let id = nextEnvironmentID.take(), id != environmentID { try changeEnvironment(to: id) }
            time = committed
            transaction = (gtid, committed)
            isSkipping = gtid == remainingSkips.first
        case .event where isSkipping: break
        case .end(let gtid) where isSkipping:
            try apply()
            remainingSkips.removeFirst()
            reached = Position(gtid)
            try server.connect().run("SET GLOBAL gtid_slave_pos='\(gtid)'")
        case .event(let event):
            let type: EventType? = EventHeader(event)?.type
            if type == .tableMap, event.dropFirst(Self.tableNameOffset).starts(with: Self.settingsTable) {
                changesSettings = true
            }
            if type == .query, !memoryTables.isEmpty, let query = QueryEvent(event) {
                memoryTables.replayed(
                    try LoggedStatement(query) { sql, collation throws(OperationFailure) in
                        try server.connect().transcoded(sql, collationID: collation)
                    }
                )
            }
            uncheckedTables.ddlRead(StatementEvent(event)?.schemaScopes ?? [])
            if type == .tableMap, let shape = TableShape(event) { try check(shape) }
            try append(event, type: type)
        case .end(let gtid):
            relayLog.endTransaction()
            uncheckedTables.transactionEnded()
            reached = Position(gtid)
            if changesSettings || relayLog.completeBytes >= Self.roundBytes { try apply() }
            if changesSettings, try server.connect().replaySettings() != server.globals { try restartServer() }
            changesSettings = false
        }
        return true
    }

    private func check(_ shape: TableShape) throws(OperationFailure) {
        let table: QualifiedName = QualifiedName(database: shape.name.database, table: shape.name.table)
        guard let transaction, !skippedTables.contains(table) else { return }
        switch uncheckedTables.step(for: shape) {
        case .accept: return
        case .applyAndCompare: try apply()
        case .compare: break
        }
        let connection: BlockingConnection = try server.connect()
        try connection.run("SET SESSION sql_mode=''")
        let name: ObjectName = ObjectName(database: table.database, name: table.table)
        let described: TableDescription? = try connection.tables(TableQuery(name, TableQuery.loggedColumnParts)).first
        guard let difference = shape.difference(from: described?.loggedColumns ?? []) else {
            return uncheckedTables.shapeFitted(shape)
        }
        guard plan.skippedTables.contains(table) else {
            // An earlier transaction may fail too, and a restore could then not end before this one.
            try apply()
            throw ReplayFailure.misfit(of: table, difference, in: transaction.gtid, at: transaction.time)
        }
        skippedTables.insert(table, since: transaction.gtid)
    }

    private func append(_ event: UnsafeRawBufferPointer, type: EventType?) throws(OperationFailure) {
        if let replacement = skippedTables.replacement(for: event, type: type)
            ?? FailedReplacement.drop(replacing: event, checksum: Digests.crc32)
        {
            replacement.withUnsafeBytes { relayLog.append($0, type: type) }
        } else {
            relayLog.append(event, type: type)
        }
        guard relayLog.isBufferFull else { return }
        // Once a part of this transaction is in the file, the earlier ones cannot be applied without it.
        if uncheckedTables.hasUnappliedDDL { try apply() }
        try relayLog.writeBuffer()
    }

    private func changeEnvironment(to id: String) throws(OperationFailure) {
        var next: ServerEnvironment = try plan.history.environment(id)
        let running: ServerSeries? = ServerSeries(version: try server.connect().version)
        if let needed = next.series, let running, needed > running {
            throw OperationFailure(
                """
                the transactions after \(reached) come from MariaDB \(needed); restore from a later base backup, or \
                --to-gtid \(reached)
                """
            )
        }
        // The log itself says where global variables change.
        next.globals = environment.globals
        let needsRestart: Bool = !next.replaysLike(environment)
        if needsRestart { try apply() }
        environment = next
        environmentID = id
        if needsRestart { try restartServer() }
    }

    private func restartServer() throws(OperationFailure) {
        try server.stop()
        server = try launch(environment)
        try prepareServer()
    }

    private func prepareServer() throws(OperationFailure) {
        let connection: BlockingConnection = try server.connect()
        try connection.run("RESET SLAVE ALL", "SET GLOBAL gtid_slave_pos='\(reached.gtid?.description ?? "")'")
        if !plan.skippedTables.isEmpty { try connection.run(SkippedTables.filterSQL) }
        // MEMORY tables are empty after a start, so changes to them may find no row.
        memoryTables.serverStarted(with: try Table.all(on: connection))
        if !memoryTables.isEmpty { try connection.run("SET GLOBAL slave_exec_mode=IDEMPOTENT") }
    }

    /// Applies the complete transactions.
    private func apply() throws(OperationFailure) {
        guard relayLog.canMove else { return }
        try requireFreeSpace(in: work)
        let connection: BlockingConnection = try server.connect()
        // The server creates two relay logs, and the archive replaces the closed one. The host is never contacted,
        // because only the SQL thread starts.
        try connection.run(
            "CHANGE MASTER TO MASTER_HOST='archive.invalid', MASTER_USE_GTID=no",
            "FLUSH LOCAL RELAY LOGS"
        )
        let first: String = ((try? FileIO.entryNames(in: work)) ?? []).filter { $0.hasPrefix("relay.0") }.min() ?? ""
        try relayLog.move(to: work + "/" + first)
        try connection.run(
            "CHANGE MASTER TO RELAY_LOG_FILE=\(Quoting.stringLiteral(first)), RELAY_LOG_POS=4",
            "START SLAVE SQL_THREAD"
        )
        while try connection.textValue("SELECT MASTER_GTID_WAIT('\(reached)', 1)") != "0" {
            let applied: String = try connection.textValue("SELECT @@gtid_slave_pos")
            let done: Int = Int(clamping: GTID(applied)?.sequence ?? 0) - Int(clamping: plan.base.position.sequence)
            progress(meter.text(done: done, of: transactionCount))
            guard let threads = try ReplicaThreads.read(on: connection) else {
                throw OperationFailure("the replay has stopped")
            }
            guard threads.applierState == "Yes" else {
                // The thread may have applied more between the two queries.
                let last: Position = Position(GTID(try connection.textValue("SELECT @@gtid_slave_pos")))
                let error: ReplicaThreads.LastError = threads.applierError
                throw ReplayFailure(after: last, errorNumber: error.number, message: error.message).report(
                    in: plan.history,
                    server,
                    keepingLogAt: work + ".log"
                )
            }
            try requireFreeSpace(in: work)
        }
        try connection.run("STOP SLAVE", "RESET SLAVE ALL")
        uncheckedTables.relayLogApplied()
    }
}

/// A relay log that is being written.
private struct RelayFile {
    private static let bufferBytes: Int = 4 << 20

    private let path: String
    /// The magic number and the format description.
    var head: [UInt8] = []
    private var buffer: [UInt8] = []
    private var splitter: RowStatementSplitter = RowStatementSplitter()
    /// The last event waits here, because the splitter needs the type of the next one.
    private var heldEvent: [UInt8] = []
    private var fileBytes: Int = 0
    /// The bytes of complete transactions, in the file and in the buffer.
    private(set) var completeBytes: Int = 0

    init(path: String) { self.path = path }

    var isBufferFull: Bool { buffer.count >= Self.bufferBytes }
    /// Whether there are complete transactions, and the file has no part of the open one.
    var canMove: Bool { completeBytes > 0 && completeBytes >= fileBytes }

    mutating func append(_ event: UnsafeRawBufferPointer, type: EventType?) {
        forwardHeldEvent(before: type)
        heldEvent += event
    }

    mutating func endTransaction() {
        forwardHeldEvent(before: nil)
        completeBytes = fileBytes + buffer.count
    }

    /// Completes the file. The open transaction and later events begin a new one.
    mutating func move(to destination: String) throws(OperationFailure) {
        try write(count: completeBytes - fileBytes)
        guard rename(path, destination) == 0 else {
            throw OperationFailure("\(SystemError("rename to " + destination))")
        }
        fileBytes = 0
        completeBytes = 0
    }

    mutating func writeBuffer() throws(OperationFailure) { try write(count: buffer.count) }

    private mutating func forwardHeldEvent(before next: EventType?) {
        heldEvent.withUnsafeBytes { splitter.forward($0, nextType: { next }, Digests.crc32) { buffer += $0 } }
        heldEvent.removeAll(keepingCapacity: true)
    }

    private mutating func write(count: Int) throws(OperationFailure) {
        do throws(SystemError) {
            try FileIO.write((fileBytes == 0 ? head : []) + buffer[..<count], toFile: path, appending: fileBytes > 0)
        } catch {
            throw OperationFailure("the relay log cannot be written: \(error)")
        }
        fileBytes += count
        buffer.removeFirst(count)
    }
}
