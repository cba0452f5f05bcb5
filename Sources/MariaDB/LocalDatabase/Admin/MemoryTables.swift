import ClusterModel
package import EventLoop
package import MariaDBConnector
package import NodeLogging
import SchemaCatalog

/// Keeps `ENGINE=MEMORY` tables consistent, although a restart empties them on one node only.
///
/// - A starting slave opens each table with logging off, because the server would log a TRUNCATE under a GTID of its
///   own.
/// - A master that begins to serve sends each table's rows through the log (`MemoryTableCopy`), so that all nodes have
///   them.
/// - The master sends them again when a slave's database has restarted. Until then, that slave skips missing rows
///   (`MemoryTableErrorSkipper`).
@LoopActor package final class MemoryTables {
    /// Receives the reason why the slaves have not got a table's rows, or nil.
    private typealias Completion = @LoopActor (StepResult) -> Void

    private static let retryDelayMs = 5000
    /// A short delay lets one round serve several nodes that restart at the same time.
    private static let startDelayMs = 200
    /// A table with one of these traits cannot be copied.
    private static let obstacles: [(trait: SchemaTraits, problem: String)] = [
        (.hasTrigger, "it has a trigger"), (.versioned, "it has a history"),
    ]

    private let loop: EventLoop
    private let log: NodeLog
    private let schema: SchemaReader
    private let isServingMaster: @LoopActor () -> Bool
    private let isChangingMaster: @LoopActor () -> Bool
    /// A dedicated connection, because the copy may have to wait for a table that a client has locked.
    package let connection: ControlConnection
    private let lockConnection: ControlConnection
    private var timer: TimerID?
    /// Whether the next round takes every table, and not only those in `failures`.
    private var needsAllTables: Bool = false
    /// Without a restart, the slaves are not known to lack the rows of a table that cannot be copied.
    private var hasSlaveRestarted: Bool = false
    private var failures: [ObjectName: String] = [:]
    /// A switchover must wait for this, because the old master could not roll the copy back.
    package private(set) var isRewriting: Bool = false
    package private(set) var healthProblem: String?

    package init(
        _ loop: EventLoop,
        _ schema: SchemaReader,
        log: NodeLog,
        isServingMaster: @escaping @LoopActor () -> Bool,
        isChangingMaster: @escaping @LoopActor () -> Bool
    ) {
        self.loop = loop
        self.log = log
        self.schema = schema
        connection = ControlConnection(loop)
        lockConnection = ControlConnection(loop)
        connection.linkedConnections = [lockConnection]
        self.isServingMaster = isServingMaster
        self.isChangingMaster = isChangingMaster
    }

    /// Returns SQL that opens every MEMORY table, skipping those that fail. The server logs a TRUNCATE when it first
    /// opens one.
    ///
    /// - Parameter isSlave: a table gets its size limit from the session that opens it, and a slave's must hold
    ///   whatever the master's does.
    static func openingSQL(_ schema: SharedSchema, isSlave: Bool = true) -> String {
        let limit: String = isSlave ? "SET STATEMENT max_heap_table_size=\(MemoryTableCopy.tableBytesMax) FOR " : ""
        let reads: [String] = schema.objects(with: .memory).map {
            "\(limit)DO (SELECT COUNT(*) FROM \($0.name.quoted) USE INDEX () WHERE 0); "
        }
        return "BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; \(reads.joined())END"
    }

    /// Replicates the contents of the new master's MEMORY tables to all nodes.
    package func masterBeganServing() {
        hasSlaveRestarted = false
        failures = [:]
        healthProblem = nil
        needsAllTables = true
        scheduleRound(after: Self.startDelayMs)
    }

    /// On a master, replicates the contents of its MEMORY tables to all nodes.
    package func slaveRestarted() {
        hasSlaveRestarted = true
        needsAllTables = true
        scheduleRound(after: Self.startDelayMs)
    }

    /// Call this while a switchover drains, which waits for a round that has begun. Its target may be a slave that
    /// lacks the rows.
    package func beginDueRound() {
        if needsAllTables, hasSlaveRestarted, !isRewriting, schema.hasListedTables, isServingMaster() { runRound() }
    }

    private func scheduleRound(after milliseconds: Int) {
        loop.cancel(timer)
        timer = loop.after(milliseconds: milliseconds) { [weak self] in self?.beginRound() }
    }

    private func beginRound() {
        guard isServingMaster() else { return }
        guard !isChangingMaster(), !isRewriting else { return scheduleRound(after: Self.startDelayMs) }
        runRound()
    }

    private func runRound() {
        isRewriting = true
        schema.afterReading { [self] in
            guard schema.hasListedTables else {
                isRewriting = false
                return scheduleRound(after: Self.retryDelayMs)
            }
            let tables: [SchemaObject] = schema.shared.objects(with: .memory).filter {
                needsAllTables || failures[$0.name] != nil
            }
            needsAllTables = false
            // After a restart of this database, opening the tables truncates them on all nodes, including the tables
            // that are not copied.
            connection.query(Self.openingSQL(schema.shared, isSlave: false)) { [weak self] _ in
                self?.send(tables[...], failed: [:])
            }
        }
    }

    private func send(_ tables: ArraySlice<SchemaObject>, failed: [ObjectName: String]) {
        guard let table = tables.first, isServingMaster() else { return finishRound(failed) }
        let copy: MemoryTableCopy = MemoryTableCopy(of: table.name)
        let next: Completion = { [weak self] result in
            var failed: [ObjectName: String] = failed
            failed[table.name] = result.failure?.description
            self?.send(tables.dropFirst(), failed: failed)
        }
        if table.name == MemoryTableCopy.copy {
            // An earlier master has stopped in the middle of a copy.
            connection.query(MemoryTableCopy.dropSQL) { _ in next(.succeeded) }
        } else if let obstacle = Self.obstacles.first(where: { table.traits.contains($0.trait) }) {
            connection.query(copy.firstRowSQL(withHistory: table.traits.contains(.versioned))) {
                [hasSlaveRestarted] result in
                let isEmpty: Bool = (try? result.get())?.rows.isEmpty == true
                next(hasSlaveRestarted && !isEmpty ? .failure(StepFailure(obstacle.problem)) : .succeeded)
            }
        } else {
            lock(copy, done: next)
        }
    }

    private func lock(_ copy: MemoryTableCopy, done: @escaping Completion) {
        lockConnection.queryInOrder(["SELECT CONNECTION_ID()"] + copy.lockSQL) { [weak self] result in
            switch result {
            case .success(let results):
                let lockHolder: UInt64? = results.first?.firstColumn.first.flatMap { UInt64($0) }
                self?.readColumns(copy, lockHolder: lockHolder ?? 0, done: done)
            case .failure(let error): done(.failure("\(error)"))
            }
        }
    }

    private func readColumns(_ copy: MemoryTableCopy, lockHolder: UInt64, done: @escaping Completion) {
        connection.readTables(copy.columnsQuery) { [weak self] result in
            switch result {
            case .success(let tables):
                self?.run(copy, columns: (tables.first?.columns ?? []).map(\.name), lockHolder: lockHolder, done: done)
            case .failure(let error): self?.unlock(lockHolder) { _ in done(.failure("\(error)")) }
            }
        }
    }

    private func run(_ copy: MemoryTableCopy, columns: [String], lockHolder: UInt64, done: @escaping Completion) {
        let steps: [String] = copy.steps(columns: columns, lockHolder: lockHolder)
        connection.query(MemoryTableCopy.block(steps)) { [weak self] result in
            self?.unlock(lockHolder) { unlocked in
                guard case .failure(let error) = result else { return done(unlocked) }
                guard let self, self.isServingMaster() else { return done(.failure("\(error)")) }
                self.connection.query(copy.cleanupSQL) { _ in done(.failure("\(error)")) }
            }
        }
    }

    /// If the lock's connection has ended, a client may have written between the copy and the swap.
    private func unlock(_ lockHolder: UInt64, done: @escaping Completion) {
        lockConnection.queryInOrder(["UNLOCK TABLES", "SELECT CONNECTION_ID()"]) { result in
            let isSameConnection: Bool = (try? result.get())?.last?.firstColumn == ["\(lockHolder)"]
            done(isSameConnection ? .succeeded : .failure("its lock was lost"))
        }
    }

    private func finishRound(_ failed: [ObjectName: String]) {
        isRewriting = false
        // A single lock timeout is no problem of health.
        let lasting: [ObjectName: String] = failed.filter {
            failures[$0.key] != nil || Self.obstacles.map(\.problem).contains($0.value)
        }
        for (table, problem) in failed where failures[table] != problem && isServingMaster() {
            log.warning(
                "the rows of a MEMORY table can't be written to the log for the other nodes; trying again",
                ["table": table.quoted, "why": problem]
            )
        }
        failures = failed
        healthProblem = lasting.min { $0.key.quoted < $1.key.quoted }.map { table, problem in
            let others: String = lasting.count > 1 ? " and of \(lasting.count - 1) more" : ""
            return
                "A slave may lack the rows of the MEMORY table \(table.quoted)\(others), because this master "
                + "cannot send them (\(problem)). "
                    + """
                    It tries again every 5 s. If the cause stays, empty the table or give it another engine; a change \
                    of master can lose those rows.
                    """
        }
        if !failed.isEmpty, !needsAllTables { scheduleRound(after: Self.retryDelayMs) }
    }
}
