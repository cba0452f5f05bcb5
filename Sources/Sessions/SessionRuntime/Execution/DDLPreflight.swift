import ClusterModel
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import SchemaCatalog
import SessionMachine
import StatementGate

/// Checks on the master that a DDL statement will have the same result on every node. That can depend on a table's rows
/// and keys.
struct DDLPreflight {
    enum Verdict {
        case allowed
        /// The table is locked, so that its rows stay as checked. The caller must unlock it after the statement.
        case allowedUnderLock
        case refused(ReplyError)
    }

    private struct TableMetadata {
        /// Nil if the table does not exist.
        let table: TableDescription?
        /// Whether one of its foreign keys changes its rows.
        let hasCascade: Bool
    }

    /// ER_TABLE_NOT_LOCKED
    private static let notLockedErrorNumber: UInt32 = 1100

    let environment: SessionEnvironment
    let lease: ConnectionLease
    let pins: PinReasons

    private var connection: MariaDBConnection { lease.connection }

    /// Writes the session's default storage engine into a CREATE TABLE, because the slaves do not have that setting.
    func addingEngineClause(_ statement: Statement) -> Statement {
        let engines = SessionVariables.defaultEngineNames.compactMap { connection.session.variables[$0] }
        guard let offset = statement.classification.determinism.engineInsertionOffset,
            let engine = engines.first(where: {
                environment.defaults.variableDefaults.differs("default_storage_engine", $0)
            })
        else { return statement }
        var sql = statement.sql
        sql.insert(
            contentsOf: Array(" ENGINE=".utf8) + SQLText.quoted(name: Array(engine.utf8)) + [UInt8(ascii: " ")],
            at: offset
        )
        return Statement(sql, statement.classification, form: statement.form)
    }

    func check(_ conditions: [TablePrecondition], from index: Int = 0, done: @escaping (Verdict) -> Void) {
        guard index < conditions.count else { return done(.allowed) }
        let condition = conditions[index]
        if case .hasReplicableColumns(let changes) = condition.requirement {
            return checkColumns(condition, changes) { reason in
                if let reason { done(Self.refusal(reason)) } else { check(conditions, from: index + 1, done: done) }
            }
        }
        let refusal = Self.refusal(condition.failureReason)
        evaluate(condition) { isMet in
            if let isMet { return isMet ? check(conditions, from: index + 1, done: done) : done(refusal) }
            guard conditions.allSatisfy({ $0.quotedTableName == condition.quotedTableName }) else {
                return done(refusal)
            }
            checkRowsUnderLock(condition, done: done)
        }
    }

    private static func refusal(_ reason: NondeterminismReason) -> Verdict {
        .refused(ReplyError(.notRepeatable, "this would not do the same on every node: \(reason.explanation)"))
    }

    /// Uses the administrator's connection, because the client may not see all columns. A missing table has none.
    private func checkColumns(
        _ condition: TablePrecondition,
        _ changes: [ColumnChange],
        _ done: @escaping (NondeterminismReason?) -> Void
    ) {
        let schema =
            condition.database.map { SQLText.hexLiteral($0, in: connection.charset) }
            ?? SQLText.hexLiteral(connection.session.database ?? [], in: "utf8mb4")
        let place =
            "TABLE_SCHEMA=\(schema) AND TABLE_NAME=\(SQLText.hexLiteral(condition.table, in: connection.charset))"
        environment.administratorConnection.readTables(TableQuery(where: place, [.columns, .indexes])) { result in
            guard lease.isActive else { return }
            guard let columns = (try? result.get())?.flatMap(\.tableColumns) else {
                return done(condition.failureReason)
            }
            done(
                changes.isEmpty
                    ? ColumnHazards(columns).reasons.first?.reason : ColumnHazards.added(by: changes, to: columns)
            )
        }
    }

    /// Calls `done` with whether the precondition holds, or with nil if that depends on the table's rows.
    private func evaluate(_ condition: TablePrecondition, done: @escaping (Bool?) -> Void) {
        if condition.requirement == .hasNoReferencedTables { return checkNoForeignKeyReferences(condition, done) }
        let needsPermanent = condition.requirement == .isPermanent
        guard pins.mayHaveTemporaryTables else {
            return needsPermanent ? done(true) : checkTableMetadata(condition, done)
        }
        lease.query(Array("SHOW CREATE TABLE ".utf8) + condition.quotedTableName) { result in
            let isTemporary =
                (try? result.get())?.rows.first?.last.flatMap { $0 }?.hasPrefix("CREATE TEMPORARY ") ?? false
            // DDL on a temporary table is not replicated.
            if needsPermanent || isTemporary {
                done(needsPermanent != isTemporary)
            } else {
                checkTableMetadata(condition, done)
            }
        }
    }

    private func checkTableMetadata(_ condition: TablePrecondition, _ done: @escaping (Bool?) -> Void) {
        readMetadata(condition) { result in
            guard case .success(let found) = result else { return done(false) }
            // A missing table passes the check, because the statement itself will then fail.
            guard let table = found.table, !table.engine.isEmpty else { return done(true) }
            done(condition.isSatisfied(by: table, hasCascade: found.hasCascade))
        }
    }

    private func readMetadata(
        _ condition: TablePrecondition,
        _ done: @escaping (Result<TableMetadata, DatabaseError>) -> Void
    ) {
        let description: TableQuery = condition.tableQuery(connection.charset)
        var results: [[[String?]]] = []
        func run(_ statements: ArraySlice<String>) {
            guard let sql = statements.first else {
                let table: TableDescription? = description.tables(in: results).first
                return done(.success(TableMetadata(table: table, hasCascade: results.last?.isEmpty == false)))
            }
            lease.query(sql) { result in
                do throws(DatabaseError) { results.append(try result.get().rows) } catch {
                    return done(.failure(error))
                }
                run(statements.dropFirst())
            }
        }
        run((description.statements + [condition.cascadeSQL(connection.charset)])[...])
    }

    /// Uses the administrator's connection, because the client may not see all databases.
    private func checkNoForeignKeyReferences(_ condition: TablePrecondition, _ done: @escaping (Bool?) -> Void) {
        let schema = SQLText.hexLiteral(condition.database ?? [], in: connection.charset)
        environment.administratorConnection.query(
            "\(CascadeGraph.foreignKeysSQL) HAVING parent_db = CONVERT(\(schema) USING utf8mb4) LIMIT 1"
        ) {
            if lease.isActive { done((try? $0.get())?.rows.isEmpty == true) }
        }
    }

    /// The rows must stay as they were checked until the statement runs, so the table must be locked.
    private func checkRowsUnderLock(_ condition: TablePrecondition, done: @escaping (Verdict) -> Void) {
        let refusal: Verdict = Self.refusal(condition.failureReason)
        guard !pins.contains(.tableLocks) else {
            // The pin may have outlived the locks. If they are still there, the statement succeeds only if they cover
            // the table.
            return lease.query(
                Array("SELECT 1 FROM ".utf8) + condition.quotedTableName + Array(" AS ddbnode_unlocked LIMIT 0".utf8)
            ) { probe in
                guard case .failure(let error) = probe, error.number == Self.notLockedErrorNumber else {
                    return done(refusal)
                }
                checkRows(condition) { done($0 ? .allowed : refusal) }
            }
        }
        // LOCK TABLES would commit an open transaction.
        guard !connection.inTransaction else { return done(refusal) }
        lease.query(Array("LOCK TABLES ".utf8) + condition.quotedTableName + Array(" WRITE".utf8)) { locked in
            guard case .success = locked else { return done(refusal) }
            checkRows(condition) { isMet in
                if !isMet { connection.query("UNLOCK TABLES") { _ in } }
                done(isMet ? .allowedUnderLock : refusal)
            }
        }
    }

    private func checkRows(_ condition: TablePrecondition, _ done: @escaping (Bool) -> Void) {
        readMetadata(condition) { metadata in
            guard case .success(let found) = metadata else { return done(false) }
            let sqlMode: String = connection.session.sqlMode ?? environment.defaults.sqlMode
            // The server keeps the zeros of a column that has AUTO_INCREMENT already.
            let isNumbered: Bool = found.table?.columns.contains { $0.isMarked && $0.isAutoIncrement } == true
            let keepsZero: Bool = isNumbered || condition.hasSessionSQLMode && sqlMode.contains("NO_AUTO_VALUE_ON_ZERO")
            let isVersioned: Bool = found.table?.isVersioned == true
            lease.query(condition.offendingRowQuery(isVersioned: isVersioned, keepsZero: keepsZero)) { result in
                done((try? result.get())?.rows.isEmpty == true)
            }
        }
    }
}

extension TablePrecondition {
    /// The quoted table name, qualified by its database if it has one.
    var quotedTableName: [UInt8] {
        (database.map { SQLText.quoted(name: $0) + [UInt8(ascii: ".")] } ?? []) + SQLText.quoted(name: table)
    }

    /// The query marks the column that the statement numbers, and the keys that it drops or takes a column from.
    fileprivate func tableQuery(_ charset: String) -> TableQuery {
        let dropped: String = droppedKeyAndColumnNames.map { SQLText.hexLiteral($0, in: charset) }.joined(
            separator: ","
        )
        return TableQuery(
            where: catalogCondition(schemaColumn: "TABLE_SCHEMA", charset),
            [.columns, .indexes, .indexTypes],
            markedColumns: numberedColumn.map { "COLUMN_NAME=\(SQLText.hexLiteral($0, in: charset))" } ?? "FALSE",
            markedKeyParts: dropped.isEmpty ? "FALSE" : "INDEX_NAME IN (\(dropped)) OR COLUMN_NAME IN (\(dropped))",
            isForClientSession: true
        )
    }

    /// Returns a query that finds a row if a foreign key changes the table's rows.
    fileprivate func cascadeSQL(_ charset: String) -> String {
        """
        SELECT 1 FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE \
        \(catalogCondition(schemaColumn: "CONSTRAINT_SCHEMA", charset)) AND (DELETE_RULE LIKE 'SET%' OR \
        DELETE_RULE='CASCADE' OR UPDATE_RULE LIKE 'SET%' OR UPDATE_RULE='CASCADE') LIMIT 1
        """
    }

    private func catalogCondition(schemaColumn: String, _ charset: String) -> String {
        let schema: String = database.map { SQLText.hexLiteral($0, in: charset) } ?? "DATABASE()"
        return "\(schemaColumn)=\(schema) AND TABLE_NAME=\(SQLText.hexLiteral(table, in: charset))"
    }

    private var numberedColumn: [UInt8]? { if case .isNumbered(let column)? = exemption { column } else { nil } }

    /// Returns a query that finds a row if the table's rows violate the precondition.
    ///
    /// - Parameter keepsZero: whether 0 counts as a number. A value below 1 may become 0 in the column's new type.
    fileprivate func offendingRowQuery(isVersioned: Bool, keepsZero: Bool) -> [UInt8] {
        let rows: [UInt8] =
            Array("SELECT 1 FROM ".utf8) + quotedTableName + Array((isVersioned ? " FOR SYSTEM_TIME ALL" : "").utf8)
        guard let column = numberedColumn.map({ SQLText.quoted(name: $0) }) else {
            return rows + Array((requirement == .isEmpty ? " LIMIT 1" : " LIMIT 1 OFFSET 1").utf8)
        }
        // `sql_auto_is_null` would change the meaning of IS NULL.
        let hasNumber: [UInt8] = keepsZero ? column + Array(" IS NOT NULL".utf8) : column + Array(" >= 1".utf8)
        return rows + Array(" WHERE (".utf8) + hasNumber + Array(") IS NOT TRUE LIMIT 1".utf8)
    }

    private var droppedKeyAndColumnNames: [[UInt8]] {
        switch requirement {
        case .hasUniqueKey(let names), .hasUniqueKeyIfSpatial(let names): names
        case .isEmpty, .hasStableRowOrder, .isPermanent, .hasNoCascade, .isUnversioned, .hasNoReferencedTables,
            .hasReplicableColumns:
            []
        }
    }

    /// Whether the metadata satisfies the precondition. Returns nil if that depends on the table's rows.
    fileprivate func isSatisfied(by described: TableDescription, hasCascade: Bool) -> Bool? {
        let keepsUniqueKey: Bool = described.indexes.contains { $0.isUnique && !$0.isMarked }
        if exemption == .hasNoUniqueKey, !keepsUniqueKey { return true }
        let isInnoDB: Bool = described.engine == "InnoDB"
        switch requirement {
        case .isEmpty: return nil
        // The server shows a unique key as `PRI` if InnoDB orders the rows by it. A key on a prefix or a hash does not.
        case .hasStableRowOrder: return isInnoDB && described.columns.contains(where: \.isInPrimaryKey) ? true : nil
        case .hasUniqueKey: return !isInnoDB || keepsUniqueKey
        case .hasUniqueKeyIfSpatial: return keepsUniqueKey || !described.indexes.contains { $0.type == "SPATIAL" }
        case .isPermanent, .hasNoReferencedTables, .hasReplicableColumns: return true
        case .hasNoCascade: return !hasCascade
        case .isUnversioned: return !described.isVersioned
        }
    }
}
