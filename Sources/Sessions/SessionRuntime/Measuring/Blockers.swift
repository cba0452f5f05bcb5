import ClusterModel
import SessionMachine
import StatementGate
import Telemetry

/// Compares the tables in the statements of a sample, to find who blocks whom, and with which statement.
struct Blockers {
    /// These keep the rows of all nodes within one frame.
    private static let describedMax: Int = 10, statementBytesMax: Int = 300

    private(set) var rows: [SessionActivity]
    /// The sessions of the first rows. The other rows are replication's.
    private let sessions: [ActiveSession]

    init(_ rows: [SessionActivity], _ sessions: [ActiveSession]) {
        self.rows = rows
        self.sessions = sessions
    }

    private func names(in statements: [MeasuredStatement], of index: Int) -> TableNames {
        TableNames(digests: statements.compactMap(\.digest?.unabridged), database: rows[index].database ?? "")
    }

    private func names(of index: Int, withHeld: Bool) -> TableNames {
        guard index < sessions.count else {
            return TableNames(digests: [rows[index].statement ?? ""], database: rows[index].database ?? "")
        }
        let running: [MeasuredStatement] = sessions[index].running.map { [$0] } ?? []
        return names(in: (withHeld ? sessions[index].held.all : []) + running, of: index)
    }

    /// A temporary table hides another of its name, and a rollback to a savepoint may release a lock.
    private func holdsWhatItNamed(_ index: Int) -> Bool {
        index >= sessions.count || !sessions[index].mayHaveTemporaryTables && !sessions[index].held.hasRolledBack
    }

    /// Without a plugin, the server does not say who holds a metadata lock.
    mutating func findHoldersOfMetadataLocks(_ threads: [ActivitySample.Thread]) {
        let waiters: [Int] = rows.indices.filter { rows[$0].cause == .metadataLock }
        guard !waiters.isEmpty else { return }
        func age(_ index: Int) -> Int { rows[index].transactionMs ?? rows[index].elapsedMs }
        let oldestFirst: [Int] = rows.indices.filter { rows[$0].connection != nil }.sorted { age($0) > age($1) }
        let names: [TableNames] = rows.indices.map { self.names(of: $0, withHeld: true) }
        let holders: [Int] = oldestFirst.filter { rows[$0].cause != .metadataLock }
        let claimants: [Int] = oldestFirst.filter { !names[$0].claimed.isEmpty || rows[$0].hasTableLocks == true }
        let known: Set<UInt?> = Set(rows.map(\.connection))
        let outsider: UInt? = threads.first { !$0.isRunning && !known.contains($0.id) }?.id
        for waiter in waiters {
            let isClaiming: Bool = !names[waiter].claimed.isEmpty
            let pairs: [(index: Int, claimed: Set<String>, user: TableNames)] =
                isClaiming
                ? holders.map { ($0, names[waiter].claimed, names[$0]) }
                : claimants.map { ($0, names[$0].claimed, names[waiter]) }
            let named: Int? = pairs.first { holdsWhatItNamed($0.index) && !$0.claimed.isDisjoint(with: $0.user.used) }?
                .index
            // A view, a trigger or a foreign key leads to tables that a statement does not name.
            let guess: Int? =
                (pairs.first { pair in pair.claimed.contains { pair.user.possible.contains($0.lowercased()) } }
                ?? pairs.first { age($0.index) > rows[waiter].elapsedMs })?.index
            rows[waiter].blocker = (named ?? guess).flatMap { rows[$0].connection } ?? outsider
            rows[waiter].isBlockerGuessed = named == nil && rows[waiter].blocker != nil
        }
    }

    /// Adds the statements of their transactions to the rows of the sessions that block the most others.
    mutating func addStatements() {
        let waiters: [UInt?: [Int]] = Dictionary(grouping: rows.indices.filter { rows[$0].blocker != nil }) {
            rows[$0].blocker
        }
        let blockers: [(index: Int, waiters: [Int])] = sessions.indices.compactMap { index in
            waiters[rows[index].connection].map { (index, $0) }
        }
        func rank(_ blocker: (index: Int, waiters: [Int])) -> (Int, Int) {
            (rows[blocker.index].blocker == nil ? 1 : 0, blocker.waiters.count)
        }
        for (index, waiters) in blockers.sorted(by: { rank($0) > rank($1) }).prefix(Self.describedMax) {
            let held: HeldStatements = sessions[index].held
            let statements: [MeasuredStatement] = held.all.filter { $0.group != .transaction }
            let oldest: Int = waiters.max { rows[$0].elapsedMs < rows[$1].elapsedMs } ?? index
            let suspects: [Int] = suspects(among: statements, of: index, for: oldest)
            let listed: [SessionActivity.HeldStatement] = statements.indices.map {
                SessionActivity.HeldStatement(
                    Abridgment.of(statements[$0].digestText(), bytesMax: Self.statementBytesMax),
                    isSuspect: suspects.contains($0)
                )
            }
            rows[index].heldStatements =
                listed + (held.isIncomplete ? [SessionActivity.HeldStatement("(other statements)")] : [])
        }
    }

    /// Returns the places of the statements that can have taken the lock. Those that name a table of the waiter are
    /// preferred.
    private func suspects(among statements: [MeasuredStatement], of blocker: Int, for waiter: Int) -> [Int] {
        let wanted: Set<String> = names(of: waiter, withHeld: false).used
        let locking: [Int] = statements.indices.filter {
            rows[blocker].hasTableLocks == true && rows[waiter].cause == .metadataLock
                ? statements[$0].locksTables : statements[$0].takesLocks
        }
        // Even a read keeps DDL waiting.
        let isAnyUse: Bool = rows[waiter].cause == .metadataLock && rows[blocker].hasTableLocks != true
        let naming: [Int] = (isAnyUse ? Array(statements.indices) : locking).filter {
            !names(in: [statements[$0]], of: blocker).used.isDisjoint(with: wanted)
        }
        return naming.isEmpty && !isAnyUse ? locking : naming
    }
}
