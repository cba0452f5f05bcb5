import AdminAPI
import BlockingClient

/// A consistent view of the source at one binlog position.
///
/// Transactional tables are read in a transaction. The others have no snapshots, so writes to them wait until `unlock`.
final class SourceSnapshot: Sendable {
    /// The position is nil for MySQL.
    let position: SourcePosition?
    private let transaction: BlockingConnection
    private let lockHolder: BlockingConnection

    init(_ server: ImportSource, tables: [Table], timeoutSeconds: UInt32) throws(OperationFailure) {
        transaction = try server.connect(timeoutSeconds: timeoutSeconds)
        lockHolder = try server.connect(timeoutSeconds: timeoutSeconds)
        let locked = tables.filter { !$0.isTransactional }.map { $0.quotedName + " READ" }
        if !locked.isEmpty { try lockHolder.run("LOCK TABLES " + locked.joined(separator: ", ")) }
        // A session that logs keeps its metadata locks at ROLLBACK TO SAVEPOINT. The account may lack the privilege to
        // change that.
        try? transaction.run("SET SESSION sql_log_bin=0")
        try transaction.run("START TRANSACTION WITH CONSISTENT SNAPSHOT", "SAVEPOINT start")
        let status = try transaction.textDictionary("SHOW SESSION STATUS LIKE 'Binlog\\_snapshot\\_%'")
        position = SourcePosition("\(status["Binlog_snapshot_file"] ?? ""):\(status["Binlog_snapshot_position"] ?? "")")
        // Values arrive in their columns' own character sets.
        for connection in [transaction, lockHolder] { try connection.run("SET SESSION character_set_results=binary") }
    }

    func connection(for table: Table) -> BlockingConnection { table.isTransactional ? transaction : lockHolder }

    /// Releases the metadata locks of the tables that have been read. DDL would wait for them, and the source's clients
    /// behind the DDL.
    func releaseTables() throws(OperationFailure) { try transaction.run("ROLLBACK TO SAVEPOINT start") }

    func unlock() throws(OperationFailure) { try lockHolder.run("UNLOCK TABLES") }
}
