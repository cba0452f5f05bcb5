package import ClusterModel
import Dispatch
package import EventLoop
package import MariaDBConnector
package import SchemaCatalog

/// Reads the whole schema once for each run of the database, and from then on only the objects that DDL in the log
/// names.
///
/// A slave does so too, so that it needs no scan when it becomes master.
@LoopActor package final class SchemaReader {
    private typealias Completion = @LoopActor () -> Void

    /// Unless somebody waits, the statements of a migration get this time to share one reading.
    private static let delayMs: Int = 50
    private static let lockedRetryMs: Int = 500, failedRetryMs: Int = 10_000
    private static let logWaitMsMax: Int = 2000
    private static let unappliedCountMax: Int = 100_000
    /// ER_LOCK_WAIT_TIMEOUT
    private static let lockedErrorNumber: UInt32 = 1205
    private static let queue: DispatchQueue = DispatchQueue(label: "ddbnode.schema")

    package nonisolated let shared: SharedSchema = SharedSchema()
    private let loop: EventLoop
    private let connection: ControlConnection
    private var isUp: Bool = false, isReading: Bool = false
    private var timer: (id: TimerID, dueMs: Int)?
    private var logTimer: TimerID?
    private var waiters: [Completion] = []
    /// The changes that a slave's database has received, in the order of the log.
    private var unapplied: [(sequence: UInt64, scope: SchemaScope)] = []
    /// The error of the last reading.
    package private(set) var failure: DatabaseError?

    package init(_ loop: EventLoop) {
        self.loop = loop
        connection = ControlConnection(loop)
        awaitRequest()
    }

    /// A number that changes with each DDL statement.
    var changeCount: Int { shared.withIndex { $0.changeCount } }
    /// Whether the tables have been listed since the database started.
    package var hasListedTables: Bool {
        failure == nil || shared.withIndex { $0.staleScopes[SchemaScope(.tables)] == nil }
    }

    private func awaitRequest() {
        shared.onNextRequest { [weak self] in
            LoopActor.post {
                self?.awaitRequest()
                self?.readNow()
            }
        }
    }

    /// - Parameter isNewRun: whether the schema may have changed since the last target was set.
    package func setTarget(_ target: DatabaseTarget?, isNewRun: Bool) {
        var target: DatabaseTarget? = target
        // A locked table is skipped with a warning, and read later.
        target?.setupStatements.append("SET SESSION lock_wait_timeout=0, max_error_count=65535")
        isUp = false
        connection.setTarget(target)
        isUp = target != nil
        shared.forgetExpectedDDL()
        if isNewRun { unapplied = [] }
        invalidate(isNewRun ? SchemaScope.everything : [])
        if !isUp { readNow() }
    }

    /// Calls `done` after an attempt to read everything that has changed so far.
    package func afterReading(_ done: @escaping @LoopActor () -> Void) {
        guard !shared.traits.isDisjoint(with: .stale) else { return done() }
        waiters.append(done)
        readNow()
    }

    // MARK: The log

    package func invalidate(_ scopes: [SchemaScope]) {
        shared.withIndex { index in for scope in scopes { index.invalidate(scope) } }
        scheduleReading(afterMs: Self.delayMs)
    }

    /// On a master, all DDL up to this position has been passed to `invalidate`.
    package func logWasRead(upTo position: Position) {
        if shared.recordLogSeen(upTo: position.sequence), !waiters.isEmpty { readNow() }
    }

    package func willApply(_ changes: [(sequence: UInt64, scope: SchemaScope)]) {
        unapplied += changes
        if unapplied.count > Self.unappliedCountMax, let first = unapplied.first, let last = unapplied.last {
            unapplied = [first, last].flatMap { change in SchemaScope.everything.map { (change.sequence, $0) } }
        }
    }

    package func didApply(upTo position: Position) {
        guard unapplied.contains(where: { $0.sequence <= position.sequence }) else { return }
        let applied: [SchemaScope] = unapplied.filter { $0.sequence <= position.sequence }.map(\.scope)
        let sequences: Set<SchemaScope> = Set(shared.objects(with: .sequence).map { .table($0.name) })
        invalidate(applied)
        // The `DefinitionWatch` only counts the statements on routines and sequences, and would otherwise have all of
        // them compared.
        let counted: [SchemaScope] = applied.filter { $0.kind == .routines || sequences.contains($0) }
        shared.definitionChanges.record(
            counted.map {
                DefinitionScope($0.kind == .routines ? .routines : .tables, database: $0.database, name: $0.name)
            }
        )
        unapplied.removeAll { $0.sequence <= position.sequence }
    }

    // MARK: Reading

    private func scheduleReading(afterMs delayMs: Int) {
        guard isUp else { return }
        let dueMs: Int = EventLoop.nowMs() + delayMs
        if let timer, timer.dueMs <= dueMs { return }
        loop.cancel(timer?.id)
        let id: TimerID = loop.after(milliseconds: delayMs) { [weak self] in
            self?.timer = nil
            self?.readNow()
        }
        timer = (id, dueMs)
    }

    private func readNow() {
        guard !isReading else { return }
        guard !isUp || !shared.isBehindLog else { return awaitLog() }
        loop.cancel(logTimer.take())
        isReading = true
        let scopes: [(key: SchemaScope, value: Int)] =
            isUp ? shared.withIndex { $0.staleScopes }.sorted { $0.value < $1.value } : []
        let served: [Completion] = exchange(&waiters, with: [])
        let changeCount: Int = changeCount
        read(scopes[...], error: nil) { [self] error in
            isReading = false
            failure = error?.lostConnection == true && !isUp ? nil : error
            shared.setHasFailed(error?.lostConnection == false)
            if !shared.traits.isDisjoint(with: .stale) {
                let retryMs: Int = error?.lostConnection == false ? Self.failedRetryMs : Self.lockedRetryMs
                scheduleReading(afterMs: changeCount == self.changeCount ? retryMs : Self.delayMs)
            }
            for done in served { done() }
            if !waiters.isEmpty { readNow() }
        }
    }

    /// If the log cannot be read, nothing shows what the DDL has changed.
    private func awaitLog() {
        guard logTimer == nil else { return }
        logTimer = loop.after(milliseconds: Self.logWaitMsMax) { [self] in
            logTimer = nil
            if shared.isBehindLog {
                invalidate(SchemaScope.everything)
                shared.forgetExpectedDDL()
            }
            readNow()
        }
    }

    private func read(
        _ scopes: ArraySlice<(key: SchemaScope, value: Int)>,
        error: DatabaseError?,
        done: @escaping (DatabaseError?) -> Void
    ) {
        guard let (scope, change) = scopes.first, error?.lostConnection != true else { return done(error) }
        let fail: (DatabaseError?) -> Void = { [self] in read(scopes.dropFirst(), error: $0 ?? error, done: done) }
        func store(unread: [SchemaScope] = [], _ build: @escaping @Sendable () -> [SchemaObject]) {
            loop.run(on: Self.queue, build) { [self] objects in
                shared.withIndex { index in
                    for scope in unread { index.invalidate(scope) }
                    index.store(objects, of: scope, after: change)
                }
                read(scopes.dropFirst(), error: error, done: done)
            }
        }
        guard scope.kind == .tables else {
            let failUnlessLocked: (DatabaseError) -> Void = {
                fail($0.number == Self.lockedErrorNumber ? nil : $0)
            }
            return query([SchemaObject.routinesSQL(scope)], failUnlessLocked) { results, _ in
                store { SchemaObject.routines(results.first ?? []) }
            }
        }
        let listing: TableQuery = SchemaObject.tablesQuery(scope)
        query(listing.statements, fail) { [self] results, hasMissedTable in
            guard !hasMissedTable || scope.name == nil else { return fail(nil) }
            let tables: [TableDescription] = listing.tables(in: results)
            let locked: [SchemaScope] = tables.filter { hasMissedTable && $0.hasRows && $0.engine.isEmpty }.map {
                .table($0.name)
            }
            query(SchemaObject.definitionsSQL(scope, tables), fail) { results, hasMissedDefinition in
                // A warning does not name its table.
                store(unread: hasMissedDefinition && locked.isEmpty ? [scope] : locked) {
                    SchemaObject.tables(tables, results)
                }
            }
        }
    }

    /// Calls `done` with the rows of each statement, and with whether one has skipped a locked table.
    private func query(
        _ statements: [String],
        _ fail: @escaping (DatabaseError) -> Void,
        done: @escaping ([[[String?]]], Bool) -> Void
    ) {
        connection.queryInOrder(statements.flatMap { [$0, "SHOW WARNINGS"] }) { result in
            do throws(DatabaseError) {
                let all: [[[String?]]] = try result.get()
                let rows: (Int) -> [[[String?]]] = { stride(from: $0, to: all.count, by: 2).map { all[$0] } }
                let warnings: [ServerWarning] = rows(1).flatMap(ServerWarning.all)
                done(rows(0), warnings.contains { $0.number == Self.lockedErrorNumber })
            } catch {
                fail(error)
            }
        }
    }
}

extension ControlConnection {
    package func readTables(_ query: TableQuery, done: @escaping (Result<[TableDescription], DatabaseError>) -> Void) {
        queryInOrder(query.statements) { done($0.map(query.tables)) }
    }
}
