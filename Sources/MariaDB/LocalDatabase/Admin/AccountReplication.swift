import ClusterModel
package import EventLoop
package import MariaDBConnector
package import SchemaCatalog

/// Replicates the master's rows of some accounts, after a statement has changed them without the log.
///
/// It logs statements that would make any copy equal to those rows, and that change nothing on the master. If it stops
/// after any of them, the master's accounts are whole, and the comparison of accounts reports the slaves that still
/// differ.
package final class AccountReplication {
    /// A row of a grant table as SQL literals, first those of its key.
    private struct Literals {
        private let all: [String]

        init(_ fields: [String?]) { all = fields.map { $0 ?? "NULL" } }

        var tuple: String { "(\(all.joined(separator: ", ")))" }

        func keyTuple(in table: GrantTable) -> String {
            "(\(all.prefix(table.keyColumns.count).joined(separator: ", ")))"
        }
    }

    private static let lockWaitSeconds: Int = 10
    private static let rowsPerStatement: Int = 500
    private static let notMasterError: DatabaseError = DatabaseError(
        number: 1290,
        state: "HY000",
        message: Array("this database is no longer the master's".utf8)
    )
    private static let unexpectedRowsError: DatabaseError = DatabaseError(
        number: 1105,
        state: "HY000",
        message: Array("a grant table has rows that the node cannot identify".utf8)
    )

    private let connection: ControlConnection
    private let tables: [GrantTable]
    private let accountsSQL: String

    /// - Parameters:
    ///   - accounts: each as `user@host`, where a role has no host.
    ///   - target: the node's administrator.
    package init(
        of accounts: [String],
        in tables: [GrantTable] = GrantTable.all,
        _ loop: EventLoop,
        _ target: DatabaseTarget?
    ) {
        self.tables = tables
        accountsSQL =
            "\(GrantTable.accountSQL) IN (\(accounts.map { Quoting.stringLiteral($0) }.joined(separator: ", ")))"
        connection = ControlConnection(loop, reconnects: false)
        var target: DatabaseTarget? = target
        // Row format would log nothing, because no row changes here.
        target?.setupStatements.append("SET SESSION binlog_format=STATEMENT, lock_wait_timeout=\(Self.lockWaitSeconds)")
        connection.setTarget(target)
    }

    /// A row of `digestsSQL`.
    package struct Digest: Hashable, Sendable {
        package let account: String?
        let value: String?

        package static func all(in rows: [[String?]]) -> Set<Digest> {
            Set(rows.decode { Digest(account: $0.optionalText(), value: $0.optionalText()) })
        }
    }

    /// Returns a query for each account's name and a digest of its rows.
    ///
    /// - Parameter users: SQL expressions for the names of the users and roles whose rows count, or nil for all.
    package static func digestsSQL(of users: [String]?) -> String {
        // The grant tables store a name without its trailing spaces.
        let list: String? = users?.map { "BINARY RTRIM(CONVERT(\($0) USING utf8mb4))" }.joined(separator: ", ")
        let selects: [String] = GrantTable.all.map { table in
            let columns: [String] = table.keyColumns.filter(["User", "Role", "Proxied_user"].contains)
            let isNamed: String =
                list.map { list in columns.map { "BINARY \($0) IN (\(list))" }.joined(separator: " OR ") } ?? "TRUE"
            let row: String = (table.keyColumns + table.valueColumns).map { "BINARY CONCAT(\($0))" }.joined(
                separator: ", "
            )
            return """
                SELECT \(GrantTable.accountSQL) AS account, MD5(CONCAT_WS(0x00, \(row))) AS digest FROM \(table.name) \
                WHERE \(table.clusterRowsSQL) AND (\(isNamed))
                """
        }
        return """
            SET STATEMENT lock_wait_timeout=1 FOR SELECT account, BIT_XOR(CAST(CONV(LEFT(digest, 16), 16, 10) AS \
            UNSIGNED)) FROM (\(selects.joined(separator: " UNION ALL "))) AS grants GROUP BY account
            """
    }

    private func condition(in table: GrantTable) -> String { "\(table.clusterRowsSQL) AND \(accountsSQL)" }

    /// The lock keeps every other account statement out until the rows are in the log, and keeps the database a
    /// master's.
    package func run(done: @escaping (Result<Void, DatabaseError>) -> Void) {
        let finish: (Result<Void, DatabaseError>) -> Void = { [connection] result in
            connection.setTarget(nil)
            done(result)
        }
        let lock: String = "LOCK TABLES " + tables.map { "\($0.name) WRITE" }.joined(separator: ", ")
        let reads: [String] = tables.map { table in
            let fields: [String] = (table.keyColumns + table.valueColumns).map {
                "CONCAT('x''', HEX(CONCAT(\($0))), '''')"
            }
            return "SELECT \(fields.joined(separator: ", ")) FROM \(table.name) WHERE \(condition(in: table))"
        }
        connection.queryInOrder([lock, "SELECT \(ServerSQL.isWritable)"] + reads) { [self] result in
            do throws(DatabaseError) {
                // The result of the lock has no rows.
                var found: ArraySlice<[[String?]]> = try result.get().dropFirst()
                let isWritable: Bool = found.popFirst()?.firstColumn == ["1"]
                guard isWritable else { throw Self.notMasterError }
                log(rows: found.map { $0.map(Literals.init) }, done: finish)
            } catch {
                finish(.failure(error))
            }
        }
    }

    /// - Parameter rows: the rows of each table.
    private func log(rows: [[Literals]], done: @escaping (Result<Void, DatabaseError>) -> Void) {
        let surplus: [String] = zip(tables, rows).map { surplusSQL(in: $0, besides: $1) }
        // MariaDB 11.8 does not log the single-table form of DELETE if the table is empty.
        let writes: [String] =
            zip(tables, surplus).map { "DELETE \($0.name) \($1)" } + zip(tables, rows).flatMap(Self.upserts)
        // The server itself shows that the deletions remove nothing here.
        connection.queryInOrder(surplus.map { "SELECT COUNT(*) \($0)" }) { [connection] result in
            do throws(DatabaseError) {
                guard try result.get().allSatisfy({ $0 == [["0"]] }) else { throw Self.unexpectedRowsError }
            } catch {
                return done(.failure(error))
            }
            let flush: String = "BEGIN NOT ATOMIC IF \(ServerSQL.isWritable) THEN FLUSH PRIVILEGES; END IF; END"
            connection.runInOrder(writes + ["UNLOCK TABLES", flush], done: done)
        }
    }

    private func surplusSQL(in table: GrantTable, besides rows: [Literals]) -> String {
        let all: String = "FROM \(table.name) WHERE \(condition(in: table))"
        guard !rows.isEmpty else { return all }
        let keys: [String] = rows.map { $0.keyTuple(in: table) }
        return
            """
            \(all) AND (\(table.keyColumns.map { "BINARY \($0)" }.joined(separator: ", "))) NOT IN \
            (\(keys.joined(separator: ", ")))
            """
    }

    private static func upserts(_ table: GrantTable, _ rows: [Literals]) -> [String] {
        let columns: String = (table.keyColumns + table.valueColumns).joined(separator: ", ")
        let updates: String = table.valueColumns.map { "\($0) = VALUES(\($0))" }.joined(separator: ", ")
        return stride(from: 0, to: rows.count, by: rowsPerStatement).map { start in
            let values: String = rows[start...].prefix(rowsPerStatement).map(\.tuple).joined(separator: ", ")
            return "INSERT INTO \(table.name) (\(columns)) VALUES \(values) ON DUPLICATE KEY UPDATE \(updates)"
        }
    }
}
