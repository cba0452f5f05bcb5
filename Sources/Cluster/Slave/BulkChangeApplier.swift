import BinlogFormat
import ClusterModel
import EventLoop
import LocalDatabase
import NodeCore
import Replication

/// Has a slave's database apply a bulk change of a table without a key in near-linear time, by means of a temporary
/// index.
///
///     examine ─► approve ─────────────────────────────────────────────► done
///        ├─► trial ──applied in time──────────────────────────────────────┤
///        │     └─too slow─► roll back ─┐                                  │
///        └─────────────────────────────┴─► create ─► apply ─► drop ───────┘
///
/// If a reader keeps the index from being created, trials of doubling length alternate with further attempts. An index
/// that a reader keeps from being dropped stays while later transactions are applied. Only DDL and XA that name its
/// table wait.
@LoopActor final class BulkChangeApplier {
    private typealias Table = TemporaryIndexes.Table

    private static let retryMs: Int = 500
    private static let waitMs: Int = 60_000
    /// A transaction that cannot be rolled back waits for its index this many times, a second each.
    private static let createAttemptsMax: Int = 30

    let indexes: TemporaryIndexes
    private let context: NodeContext
    private let scope: RoleScope
    private let window: ApplyWindow
    private let applier: Applier
    private var current: BulkChange?
    /// Increases when the database goes down, which cancels all pending steps.
    private var generation: Int = 0
    private var wait: AppliedPosition.WaitHandle?

    init(_ context: NodeContext, _ scope: RoleScope, _ window: ApplyWindow, _ applier: Applier) {
        self.context = context
        self.scope = scope
        self.window = window
        self.applier = applier
        indexes = TemporaryIndexes(context, scope, window)
    }

    /// Whether a trial is in progress, or an index may exist.
    var isBusy: Bool { window.heldSequence(by: .bulkChange) != nil || indexes.mayExist }

    /// Returns a callback that does nothing once the database has gone down.
    private func step<Value>(_ body: @escaping @LoopActor (Value) -> Void) -> @LoopActor (Value) -> Void {
        { [self, generation] in if self.generation == generation { body($0) } }
    }

    func cancel() {
        generation += 1
        indexes.cancel()
        context.appliedPosition.cancel(wait.take())
        finish()
    }

    /// Called when the local binlog server has stopped before a bulk change.
    func examine(_ change: BulkChange) {
        if let current {
            // After a failure, the database asks for earlier transactions again, and the current change would wait for
            // those forever.
            guard change.gtid.sequence < current.gtid.sequence,
                context.appliedPosition.value.sequence < change.gtid.sequence
            else { return }
            context.appliedPosition.cancel(wait.take())
        }
        current = change
        // An earlier DDL statement may still change the keys.
        awaitApplied(change.gtid.sequence - 1) { [self] in
            guard change.rowCounts.isEmpty else {
                return readKeys(Array(change.rowCounts.keys)[...], found: [], change)
            }
            indexes.dropUrgently { [self] areDropped in
                guard areDropped else { return }
                current = nil
                window.approve(change, rowLimits: [:])
            }
        }
    }

    private func readKeys(_ names: ArraySlice<TableMap.Name>, found: [Table], _ change: BulkChange) {
        guard let name = names.first else { return choose(found, change) }
        context.database.temporaryIndexes.readKeys(
            of: name,
            done: step { [self] keys in
                readKeys(names.dropFirst(), found: found + (keys.map { [(name, $0)] } ?? []), change)
            }
        )
    }

    private func choose(_ tables: [Table], _ change: BulkChange) {
        var limits: [TableMap.Name: Int] = [:]
        var candidates: [Table] = []
        var budgetMs: Int = 0
        var needsIndex: Bool = false
        let canRollBack = Self.canRollBack(change, tables)
        for (name, keys) in tables {
            guard !keys.hasUniqueKey, keys.indexColumnsSQL != nil else {
                limits[name] = .max
                continue
            }
            let rows = change.rowCounts[name] ?? 0
            switch BulkApplyMethod(
                changedRows: rows,
                tableRows: keys.rowCount,
                hasAnyIndex: keys.hasAnyIndex,
                canRollBack: canRollBack
            ) {
            case .plain: continue
            case .trial(let milliseconds):
                budgetMs = budgetMs + milliseconds
                limits[name] = 2 * rows
            case .index: needsIndex = true
            }
            candidates.append((name, keys))
        }
        guard !candidates.isEmpty else {
            current = nil
            return window.approve(change, rowLimits: limits)
        }
        // A copy of the database must not contain an index.
        guard !applier.isBeingCopied else { return retry { [self] in choose(tables, change) } }
        window.hold(at: change.gtid.sequence, by: .bulkChange)
        guard !needsIndex else {
            return applyWithIndexes(candidates, change) { [self] in window.approve(change, rowLimits: [:]) }
        }
        window.approve(change, rowLimits: limits)
        awaitApplied(change.gtid.sequence, milliseconds: budgetMs) { [self] in
            $0 ? finish() : abandonTrial(candidates, change)
        }
    }

    private static func canRollBack(_ change: BulkChange, _ tables: [Table]) -> Bool {
        change.isTransactional && tables.allSatisfy(\.keys.isInnoDB)
    }

    private func abandonTrial(_ tables: [Table], _ change: BulkChange, attempt: Int = 0) {
        applier.suspend(
            aborts: true,
            step { [self] _ in applyWithIndexes(tables, change, attempt: attempt) { [self] in applier.resume {} } }
        )
    }

    private func applyWithIndexes(
        _ tables: [Table],
        _ change: BulkChange,
        attempt: Int = 0,
        start: @escaping @LoopActor () -> Void
    ) {
        indexes.create(on: tables) { [self] isBlocked in
            let triesAgain = isBlocked && attempt < Self.createAttemptsMax
            if triesAgain, !Self.canRollBack(change, tables) {
                return applyWithIndexes(tables, change, attempt: attempt + 1, start: start)
            }
            start()
            let conclude: @LoopActor () -> Void = { [self] in indexes.dropAll(waitSeconds: 1) { [self] in finish() } }
            guard triesAgain else { return awaitApplied(change.gtid.sequence, conclude) }
            awaitApplied(
                change.gtid.sequence,
                milliseconds: Backoff(initialMs: 1000, maxMs: 1000 << 16).delayMs(afterFailures: attempt + 1)
            ) {
                [self] in
                $0 ? conclude() : abandonTrial(tables, change, attempt: attempt + 1)
            }
        }
    }

    private func finish() {
        current = nil
        window.hold(at: nil, by: .bulkChange)
    }

    private func retry(_ body: @escaping @LoopActor () -> Void) {
        let next = step { (_: Void) in body() }
        scope.after(milliseconds: Self.retryMs) { next(()) }
    }

    private func awaitApplied(_ sequence: UInt64, _ done: @escaping @LoopActor () -> Void) {
        awaitApplied(sequence, milliseconds: Self.waitMs) { [self] in $0 ? done() : awaitApplied(sequence, done) }
    }

    private func awaitApplied(_ sequence: UInt64, milliseconds: Int, _ done: @escaping @LoopActor (Bool) -> Void) {
        let position = Position(GTID(domain: 0, server: 0, sequence: sequence))
        let next = step(done)
        if let handle = context.appliedPosition.wait(
            for: position,
            milliseconds: milliseconds,
            on: context.loop,
            done: { next($0) }
        ) {
            wait = handle
        }
    }
}
