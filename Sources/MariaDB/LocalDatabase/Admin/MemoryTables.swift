import ClusterModel
package import EventLoop
package import MariaDBConnector
package import NodeLogging

/// Tables whose rows are in memory alone (`ENGINE=MEMORY`): a restart of one database empties them there, and nowhere else.
///
///     a slave's database starts     opens each one without a word in the log: the server writes there that it is empty, under a number of its own
///     a master's begins to serve    writes what is in each one to the log again, so that all nodes have that
///     a slave's database is back    likewise: until then its appliers pass over the rows that it lacks (`MemoryTableErrorSkipper`)
@LoopActor package final class MemoryTables {
    private static let againMs = 5000
    /// Several nodes may come back at once.
    private static let pauseMs = 200

    private static let found = """
        SELECT CONCAT('`', REPLACE(TABLE_SCHEMA, '`', '``'), '`.`', REPLACE(TABLE_NAME, '`', '``'), '`') AS name FROM information_schema.TABLES t \
        WHERE ENGINE = 'MEMORY' AND TABLE_TYPE = 'BASE TABLE'
        """

    /// The server truncates a table in its binlog when it is opened for the first time; a table that can't be opened is passed over.
    static let openEach = """
        BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; \
        FOR each_table IN (\(found)) DO EXECUTE IMMEDIATE CONCAT('DO (SELECT COUNT(*) FROM ', each_table.name, ' USE INDEX () WHERE 0)'); END FOR; END
        """

    /// A trigger would run once more for each row that is written again.
    private static let writable = """
        \(found) AND NOT EXISTS (SELECT 1 FROM information_schema.TRIGGERS g WHERE g.EVENT_OBJECT_SCHEMA = t.TABLE_SCHEMA \
        AND g.EVENT_OBJECT_TABLE = t.TABLE_NAME AND g.EVENT_MANIPULATION = 'INSERT')
        """

    private static let copy = "ddbnode.memory_rows"

    private let loop: EventLoop
    private let log: NodeLog
    private let isServingMaster: @LoopActor () -> Bool
    /// It is a connection of its own, because a client may have locked a table.
    package let connection: ControlConnection
    private var timer: TimerID?
    private var isRunning = false

    package init(_ loop: EventLoop, log: NodeLog, isServingMaster: @escaping @LoopActor () -> Bool) {
        (self.loop, self.log, connection) = (loop, log, ControlConnection(loop))
        self.isServingMaster = isServingMaster
    }

    /// On a master: has all nodes get what its tables hold.
    package func spread() { spread(after: Self.pauseMs) }

    private func spread(after milliseconds: Int) {
        loop.cancel(timer)
        timer = loop.after(milliseconds: milliseconds) { [weak self] in self?.begin() }
    }

    private func begin() {
        guard isServingMaster() else { return }
        guard !isRunning else { return spread(after: Self.againMs) }
        isRunning = true
        // After a restart of this database each one is truncated everywhere by that, also those that are not written again.
        connection.query(Self.openEach) { [weak self] _ in
            self?.connection.query(Self.writable) { [weak self] result in
                switch result {
                case .success(let tables): self?.next(tables.rows.compactMap { $0.first ?? nil }[...])
                case .failure(let error): self?.end("\(error)")
                }
            }
        }
    }

    private func next(_ tables: ArraySlice<String>) {
        guard let table = tables.first else { return end(nil) }
        // Rows in their order, and numbers as they are. No view takes the index hint: it would run a client's functions with the node's rights.
        let statements = [
            "SET SESSION lock_wait_timeout=1, sql_mode='NO_AUTO_VALUE_ON_ZERO', check_constraint_checks=0", "LOCK TABLES \(table) WRITE",
            "CREATE OR REPLACE TEMPORARY TABLE \(Self.copy) SELECT * FROM \(table) USE INDEX ()", "TRUNCATE TABLE \(table)",
            "INSERT INTO \(table) SELECT * FROM \(Self.copy)",
        ]
        connection.queries(statements) { [weak self] result in
            guard let self else { return }
            self.connection.query("DROP TEMPORARY TABLE IF EXISTS \(Self.copy)") { _ in }
            self.connection.query("UNLOCK TABLES") { [weak self] _ in
                if case .failure(let error) = result { self?.end("\(table): \(error)") } else { self?.next(tables.dropFirst()) }
            }
        }
    }

    private func end(_ problem: String?) {
        isRunning = false
        guard let problem, isServingMaster() else { return }
        log.warning("the rows of a MEMORY table can't be written to the log for the other nodes; trying again", ["why": problem])
        spread(after: Self.againMs)
    }
}
