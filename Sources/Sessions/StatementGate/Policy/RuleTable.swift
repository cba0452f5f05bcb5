package import ClusterModel

/// The action of master and slave for each statement class. Both the routing decisions and the manual derive from this
/// table.
package enum RuleTable {
    package enum Action: Hashable, Sendable {
        /// Runs on this node, on any connection.
        case run
        /// Runs on the master, over the session's forwarding connection.
        case forward
        /// Runs on the connection that holds the session state.
        case inSession
        case refuse(RefusalCode)
        /// Runs only if `session.files` is enabled.
        case runIfFilesAllowed
    }

    package struct Rule: Sendable {
        package let statementClass: StatementClass
        package let title: String
        package let examples: String
        package let onMaster: Action
        package let onSlave: Action
    }

    /// One rule for each class, in the order of the manual.
    package static let rules: [Rule] = [
        Rule(
            statementClass: .read,
            title: "read",
            examples:
                """
                `SELECT`, `WITH … SELECT`, `SHOW`, `DESCRIBE`, `EXPLAIN`, `VALUES`, `HELP`, `CHECK TABLE`, `CHECKSUM \
                TABLE`
                """,
            onMaster: .run,
            onSlave: .run
        ),
        Rule(
            statementClass: .lockingRead,
            title: "locking read or sequence",
            examples:
                """
                `SELECT … FOR UPDATE`, `… LOCK IN SHARE MODE`, `NEXT VALUE FOR`, `NEXTVAL()`, `SETVAL()`, \
                `GET_LOCK()`, `RELEASE_LOCK()`
                """,
            onMaster: .run,
            onSlave: .forward
        ),
        Rule(
            statementClass: .write,
            title: "write",
            examples:
                """
                `INSERT`, `REPLACE`, `UPDATE`, `DELETE`, `LOAD DATA INFILE`, `CALL`, `DO`, `HANDLER`, `ANALYZE UPDATE \
                …`, `DROP TEMPORARY TABLE`
                """,
            onMaster: .run,
            onSlave: .forward
        ),
        Rule(
            statementClass: .tableDefinition,
            title: "table DDL",
            examples:
                """
                `CREATE`, `ALTER`, `RENAME` of tables, indexes, views, sequences, triggers, procedures, functions, \
                events; `TRUNCATE`, `OPTIMIZE`, `REPAIR`, `ANALYZE TABLE`
                """,
            onMaster: .run,
            onSlave: .forward
        ),
        Rule(
            statementClass: .drop,
            title: "drop",
            examples: "`DROP TABLE`, `DROP VIEW`, `DROP INDEX`, …; `ALTER TABLE … DROP …`, `… TRUNCATE PARTITION`",
            onMaster: .run,
            onSlave: .refuse(.drop)
        ),
        Rule(
            statementClass: .databaseDefinition,
            title: "database DDL",
            examples: "`CREATE`, `ALTER`, `DROP` of `DATABASE` or `SCHEMA`",
            onMaster: .run,
            onSlave: .refuse(.database)
        ),
        Rule(
            statementClass: .accounts,
            title: "accounts",
            examples:
                """
                `CREATE`, `ALTER`, `DROP`, `RENAME` of `USER` or `ROLE`; `GRANT`, `REVOKE`, `SET PASSWORD`, `SET \
                DEFAULT ROLE`
                """,
            onMaster: .run,
            onSlave: .refuse(.administration)
        ),
        Rule(
            statementClass: .transaction,
            title: "transaction",
            examples:
                """
                `BEGIN`, `START TRANSACTION`, `COMMIT`, `ROLLBACK`, `SAVEPOINT`, `SET autocommit`, `SET TRANSACTION`, \
                `XA`
                """,
            onMaster: .inSession,
            onSlave: .inSession
        ),
        Rule(
            statementClass: .session,
            title: "session",
            examples:
                """
                `USE`, `SET` of session and user variables, `SET NAMES`, `SET ROLE`, `PREPARE`, `EXECUTE`, \
                `DEALLOCATE`, `LOCK TABLES … READ`, `UNLOCK TABLES`, `SIGNAL`, `KILL`
                """,
            onMaster: .inSession,
            onSlave: .inSession
        ),
        Rule(
            statementClass: .breaksReplication,
            title: "managed by the node",
            examples:
                """
                `SET` of `sql_log_bin`, `binlog_*`, `gtid_*`, `server_id`, `pseudo_*`, `rpl_*`, `read_only`, \
                `log_output` and similar variables, or of server file paths; statements about accounts named \
                `ddbnode_…`; DDL on the system tables of `mysql`; changes to `mysql.global_priv` and to the `ddbnode` \
                database; `DROP DATABASE mysql`; `RESET MASTER`, `CHANGE MASTER`, `START SLAVE`, `STOP SLAVE`, `PURGE \
                BINARY LOGS`, `BINLOG`, `INSTALL PLUGIN`, `CREATE FUNCTION … SONAME`, `SHUTDOWN`
                """,
            onMaster: .refuse(.nodeOwned),
            onSlave: .refuse(.nodeOwned)
        ),
        Rule(
            statementClass: .serverAdministration,
            title: "other server administration",
            examples:
                """
                `SET GLOBAL`, `FLUSH`, `KILL` within another statement, `CREATE SERVER`, `CACHE INDEX`, `LOAD INDEX`, \
                `BACKUP`
                """,
            onMaster: .run,
            onSlave: .refuse(.administration)
        ),
        Rule(
            statementClass: .serverFiles,
            title: "server file access",
            examples: "`SELECT … INTO OUTFILE`, `… INTO DUMPFILE`, `LOAD_FILE()`, a text client's `LOAD DATA LOCAL`",
            onMaster: .runIfFilesAllowed,
            onSlave: .refuse(.files)
        ),
        Rule(
            statementClass: .opaque,
            title: "opaque dynamic SQL",
            examples: "`PREPARE … FROM @text`, `EXECUTE IMMEDIATE` of an expression, `EXECUTE` of an unknown name",
            onMaster: .run,
            onSlave: .refuse(.dynamic)
        ),
    ]

    private static let masterActions = actions(\.onMaster)
    private static let slaveActions = actions(\.onSlave)

    /// Returns one role's actions as an array indexed by statement class, so that the lookup for each statement is
    /// fast.
    private static func actions(_ column: KeyPath<Rule, Action>) -> [Action] {
        rules.sorted { $0.statementClass.rawValue < $1.statementClass.rawValue }.map { $0[keyPath: column] }
    }

    package static func action(for statementClass: StatementClass, role: Role) -> Action {
        switch role {
        case .master: masterActions[statementClass.rawValue]
        case .slave: slaveActions[statementClass.rawValue]
        }
    }
}
