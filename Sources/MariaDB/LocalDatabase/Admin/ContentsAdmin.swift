import ClusterModel
package import EventLoop
package import MariaDBConnector
package import MariaDBServer
import SchemaCatalog

/// Operations on the server's databases as a whole, for logical snapshots.
@LoopActor package struct ContentsAdmin {
    private static let systemSchemasSQL = SchemaScope.systemDatabasesSQL
    private static let schemaFingerprintSQL = """
        SET STATEMENT group_concat_max_len=268435456 FOR SELECT MD5(GROUP_CONCAT(line ORDER BY line SEPARATOR '\\n')) \
        AS mark FROM (SELECT CONCAT_WS('/', 'database', schema_name) AS line FROM information_schema.schemata UNION \
        ALL SELECT CONCAT_WS('/', table_schema, table_name, create_time) FROM information_schema.tables WHERE \
        table_schema NOT IN \(systemSchemasSQL) UNION ALL SELECT CONCAT_WS('/', table_schema, table_name, \
        MD5(view_definition)) FROM information_schema.views UNION ALL SELECT CONCAT_WS('/', routine_schema, \
        routine_name, routine_type, last_altered) FROM information_schema.routines UNION ALL SELECT CONCAT_WS('/', \
        trigger_schema, trigger_name, created) FROM information_schema.triggers UNION ALL SELECT CONCAT_WS('/', \
        event_schema, event_name, last_altered) FROM information_schema.events) AS everything
        """

    let control: ControlConnection
    let unlogged: ControlConnection

    /// Reads the phase of the last import. It is nil if there has been none.
    package func readImportPhase(_ done: @escaping LocalDatabase.ResultHandler<String?>) {
        control.query("SELECT value FROM ddbnode.import WHERE name = 'phase'") { result in
            // ER_NO_SUCH_TABLE
            if case .failure(let error) = result, error.number == 1146 {
                done(.success(nil))
            } else {
                done(result.map(\.firstField))
            }
        }
    }

    /// Reads a hash of all schema objects, which changes when any of them is created, altered or dropped.
    package func readSchemaFingerprint(_ done: @escaping LocalDatabase.ResultHandler<String>) {
        control.query(Self.schemaFingerprintSQL) { done($0.map { $0.firstField ?? "" }) }
    }

    /// Lists the non-empty databases, except the system databases and the node's own.
    package func listUserDatabases(_ done: @escaping LocalDatabase.ResultHandler<[String]>) {
        let sql = """
            SELECT table_schema AS name FROM information_schema.tables WHERE table_schema NOT IN \
            \(Self.systemSchemasSQL) UNION SELECT routine_schema FROM information_schema.routines WHERE routine_schema \
            NOT IN \(Self.systemSchemasSQL) UNION SELECT event_schema FROM information_schema.events WHERE \
            event_schema NOT IN \(Self.systemSchemasSQL)
            """
        control.query(sql) { done($0.map { $0.rows.firstColumn.filter { $0 != "ddbnode" } }) }
    }

    /// Stops replication and drops every database except the system databases, without logging that.
    ///
    /// - Parameter isWanted: called just before the first DROP. If it returns false, nothing is dropped.
    package func dropAllDatabases(
        if isWanted: @escaping @LoopActor () -> Bool,
        done: @escaping LocalDatabase.ResultHandler<Void>
    ) {
        // Trusting function creators is safe: the snapshot's source server accepted these functions, and their effects
        // are logged as rows.
        control.runInOrder(["STOP SLAVE", "SET GLOBAL log_bin_trust_function_creators=1"]) { result in
            guard case .success = result else { return done(result) }
            control.query(
                "SELECT schema_name FROM information_schema.schemata WHERE schema_name NOT IN \(Self.systemSchemasSQL)"
            ) { found in
                guard case .success(let names) = found, isWanted() else { return done(found.map { _ in () }) }
                let drops: [String] = names.rows.firstColumn.map {
                    "DROP DATABASE \(Quoting.identifier($0))"
                }
                unlogged.runInOrder(drops.map { "SET STATEMENT foreign_key_checks=0 FOR " + $0 }, done: done)
            }
        }
    }
}

extension ServerLogin {
    package init(_ target: DatabaseTarget) {
        let address: Address =
            switch target.endpoint {
            case .socket(let path): .socket(path)
            case .tcp(let host, let port): .tcp(host: host, port: port)
            }
        self.init(address, user: target.account.user, password: target.account.password)
    }
}
