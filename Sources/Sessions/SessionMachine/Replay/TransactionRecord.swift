package import ClusterModel
package import MySQLProtocol
import StatementGate

/// A summary of the reply to one statement.
package struct ReplySummary: Equatable {
    /// A checksum of the rows, the column names, the counts, the insert IDs and the messages.
    package var checksum: UInt64 = 0
    package var insertID: UInt64 = 0
    package var error: ReplyError?
    /// Whether the reply has a part that the checksum does not cover.
    package var isIncomplete = false
    /// Whether the client has received any part.
    package var hasReachedClient = false
    /// A connection error that was held back from the client, because a replay may make it obsolete.
    package var heldError: ReplyError?

    package init() {}
}

/// The statements of an open transaction, each with a checksum of its reply.
package struct TransactionRecord {
    package struct Entry: Equatable {
        package let sql: [UInt8]
        package let form: StatementForm
        package fileprivate(set) var values: PinnedValues
        /// Nil if the client has sent no such statement by itself. Any success will then do.
        let checksum: UInt64?
        /// Whether the server has reported that the statement wrote to transactional tables only.
        package fileprivate(set) var isConfirmed: Bool = false
        /// Whether later statements are left out, so that the counts after this one are not the client's.
        package fileprivate(set) var hidesCounts: Bool = false
        fileprivate var isTransactionControl: Bool = false
    }

    package static let bytesMax: Int = 1 << 20
    private static let entryOverheadBytes: Int = 64
    private static let initialEntryCount: Int = 12

    private(set) var checkpoint: SessionCheckpoint
    /// The value of `NodeConditions.masterGeneration` when the transaction began on its current master.
    var masterGeneration: Int
    /// The session's LAST_INSERT_ID() and user variables after the last recorded statement.
    var lastInsertID: UInt64
    var settings: SessionSettings
    /// Whether the client relies on a named lock that the transaction has taken. Another client may get that lock
    /// before a replay does, so none may begin.
    var holdsNamedLocks: Bool = false
    /// Whether the former master has handed over the named locks that the session had at the checkpoint.
    var hasCarriedLocks: Bool = false
    /// Whether statements are left out, because their writes have lasted.
    private(set) var hasSkippedWrites: Bool = false
    /// Whether a statement may have taken a row lock.
    private(set) var mayHoldRowLocks: Bool = false
    /// The term in which the transaction last ran whole. It is nil if a slave's database ran it.
    var term: MasterTerm?
    var isForfeited: Bool = false
    /// The time for which its statements have run.
    var durationMs: Int = 0
    /// Whether a plain read may take row locks too.
    var isSerializable: Bool = false
    private(set) var entries: [Entry] = []
    /// It is false only if the server has reported that the transaction wrote nothing.
    private(set) var mayHaveWritten: Bool = false
    /// Whether an entry runs at the time of the replay. The later ones must do so too, or the session's clock would go
    /// backwards.
    private var mayUseReplayTime: Bool = false
    private var hasBeginStatement = false
    private var byteCount = 0

    init(_ checkpoint: SessionCheckpoint, masterGeneration: Int) {
        self.checkpoint = checkpoint
        self.masterGeneration = masterGeneration
        lastInsertID = checkpoint.lastInsertID
        settings = checkpoint.settings
    }

    /// The record of a transaction that the client has begun together with the end of another.
    init(continuing checkpoint: SessionCheckpoint, masterGeneration: Int) {
        self.init(checkpoint, masterGeneration: masterGeneration)
        entries = [
            Entry(
                sql: Statement.beginSQL,
                form: .text,
                values: PinnedValues(),
                checksum: nil,
                isConfirmed: true,
                isTransactionControl: true
            )
        ]
        hasBeginStatement = true
    }

    /// A rollback returns the session to its checkpoint, except that LAST_INSERT_ID() and the user variables keep their
    /// values.
    var stateAfterRollback: SessionCheckpoint {
        var state: SessionCheckpoint = checkpoint
        state.lastInsertID = lastInsertID
        state.settings = settings
        return state
    }

    /// Whether the named locks that the transaction has run under would protect a replay too.
    var hasItsNamedLocks: Bool { checkpoint.holdsNamedLocks ? hasCarriedLocks : !holdsNamedLocks }
    /// Whether no statement has been recorded yet.
    var isNew: Bool { entries.isEmpty && !hasSkippedWrites }

    /// The term whose locks a replay must claim, if it must.
    var claimedTerm: MasterTerm? { mayHoldRowLocks ? term : nil }

    /// Whether the next statement runs inside the transaction instead of under autocommit.
    var hasBegun: Bool { hasBeginStatement || checkpoint.isAutocommitOff }

    mutating func entryReplayed(_ index: Int, in term: MasterTerm?) {
        if entries[index].values.insertID != 0 { entries[index].values.term = term }
    }

    private static func ignoresTime(_ request: ReplayMachine.Request, _ kind: Classification) -> Bool {
        if kind.transactionVerb != nil { return true }
        let statement: Statement = Statement(request.sql, kind, form: request.form)
        return statement.readsOnlyWarnings || statement.readsOnlyDiagnosticCount
    }

    /// Whether the reply would differ if a replay did not get a lock that the first run got. The replay would otherwise
    /// go on without it.
    private func showsAcquisitions(_ sql: [UInt8], _ kind: Classification) -> Bool {
        if case .acquire(_, let reply)? = PlainLockCall(sql, kind, mode: checkpoint.lexicalMode) {
            return reply != .nothing
        }
        return SessionFunctions.identifiers(in: sql, mode: checkpoint.lexicalMode)?.contains("get_lock") == false
    }

    /// Returns false if the transaction can no longer be replayed.
    ///
    /// - Parameter writes: the server's report on the transaction after the statement.
    mutating func append(
        _ request: ReplayMachine.Request,
        _ kind: Classification,
        _ reply: ReplySummary,
        _ values: PinnedValues,
        _ writes: TransactionWrites,
        maySkipLastingWrites: Bool
    ) -> Bool {
        if maySkipLastingWrites, writes == [.nonTransactional, .lastingOnly], kind.transactionVerb == nil {
            return skip(kind, reply)
        }
        // A BEGIN commits whatever came before it.
        guard kind.isRecordable, !(kind.beginsTransaction && mayHaveWritten), !writes.contains(.nonTransactional),
            !reply.isIncomplete, reply.error?.endsOnlyStatement != false
        else { return false }
        if kind.sessionFacts.contains(.advisoryLock),
            checkpoint.holdsNamedLocks || !showsAcquisitions(request.sql, kind)
        {
            return false
        }
        byteCount += request.sql.count + Self.entryOverheadBytes
        if case .execution(let parameters) = request.form { byteCount += parameters.byteCount }
        mayHaveWritten = !writes.isEmpty
        if kind.setsOnlyNextTransaction,
            String(decoding: request.sql, as: UTF8.self).uppercased().contains("SERIALIZABLE")
        {
            isSerializable = true
        }
        let mayLock: Bool = kind.isWrite || isSerializable || kind.sessionFacts.contains(.callsFunction)
        if mayHaveWritten || mayLock && kind.transactionVerb == nil { mayHoldRowLocks = true }
        hasBeginStatement = hasBeginStatement || kind.beginsTransaction && reply.error == nil
        var values: PinnedValues = values
        // The server reads its clock for each part of a compound statement, and one pin would give them all the same
        // instant.
        if mayUseReplayTime || kind.hasCompoundStatement { values.unixTimeMicroseconds = 0 }
        if values.unixTimeMicroseconds == 0, !Self.ignoresTime(request, kind) { mayUseReplayTime = true }
        if entries.isEmpty { entries.reserveCapacity(Self.initialEntryCount) }
        var entry: Entry = Entry(sql: request.sql, form: request.form, values: values, checksum: reply.checksum)
        entry.isTransactionControl = kind.transactionVerb != nil
        entries.append(entry)
        if !writes.contains(.unreported) {
            for index in entries.indices.reversed() {
                if entries[index].isConfirmed { break }
                entries[index].isConfirmed = true
            }
        }
        return byteCount <= Self.bytesMax
    }

    /// The transaction has used only non-transactional tables, so it has no snapshot and no row lock, and a quorum has
    /// its writes. Its statements are therefore over, and only its beginning and its savepoints remain.
    private mutating func skip(_ kind: Classification, _ reply: ReplySummary) -> Bool {
        guard kind.isRecordable, reply.error == nil, !holdsNamedLocks, !kind.sessionFacts.contains(.advisoryLock) else {
            return false
        }
        entries.removeAll { !$0.isTransactionControl }
        for index in entries.indices { entries[index].hidesCounts = true }
        byteCount = entries.reduce(0) { $0 + $1.sql.count + Self.entryOverheadBytes }
        checkpoint = stateAfterRollback
        hasSkippedWrites = true
        mayHaveWritten = false
        mayHoldRowLocks = false
        return true
    }
}

extension ReplyError {
    /// Whether the error follows from the statement and the data alone, and leaves the transaction open. These are the
    /// SQLSTATE classes for cardinality, data, constraints, syntax, views and SIGNAL, and ER_NO_DEFAULT_FOR_FIELD,
    /// ER_TRUNCATED_WRONG_VALUE_FOR_FIELD and WARN_DATA_TRUNCATED.
    fileprivate var endsOnlyStatement: Bool {
        guard case .database(let number) = code else { return false }
        return ["21", "22", "23", "42", "44", "45"].contains(sqlState.prefix(2)) || [1364, 1366, 1265].contains(number)
    }
}

extension Classification {
    private static let recordableClasses: StatementClasses = [
        StatementClasses(.read), StatementClasses(.lockingRead), StatementClasses(.write),
    ]
    /// A statement with only these facts leaves nothing in the session that a second run would not leave too.
    private static let recordableFacts: SessionFacts = [
        .callsFunction, .callsSleepOrBenchmark, .readsLastInsertID, .setsLastInsertID, .readsConnectionID,
        .readsDiagnostics, .countsFoundRows, .readsUserVariable, .advancesSequence, .readsLastSequenceValue,
        .setsForStatement, .listsVariables, .readsNamedLocks, .advisoryLock, .setsUserVariable, .assignsUserVariable,
    ]

    var beginsTransaction: Bool { if case .begin? = transactionVerb { true } else { false } }
    var setsOnlyNextTransaction: Bool { sessionFacts.contains(.setsNextTransaction) && assignments.names.isEmpty }

    /// Whether the statement is known to have left no state besides its transaction, and to have committed nothing
    /// without saying so.
    func leavesOnlyTransaction(succeeded: Bool) -> Bool {
        if endsTransaction || beginsTransaction { return succeeded || rollsBack }
        // Only the master's report shows the new LAST_INSERT_ID().
        let mayInsert: Bool = classes.contains(.write) && (rowChange == nil || rowChange == .insert)
        return isRecordable && !mayCommitTransaction && !mayInsert
            && sessionFacts.isDisjoint(with: [
                .advisoryLock, .setsLastInsertID, .setsUserVariable, .assignsUserVariable,
            ])
    }

    /// Whether the statement means the same when it runs again later. A consistent snapshot does not, because it names
    /// a moment.
    fileprivate var isRecordable: Bool {
        if setsOnlyNextTransaction { return !mayCommitTransaction }
        switch transactionVerb {
        case .begin?, .savepoint?, .rollbackToSavepoint?, .releaseSavepoint?: return sessionFacts.isEmpty
        case .commit?, .rollback?, .setAutocommit?, .setCharacteristics?, .xa?: return false
        case nil:
            let own: StatementClasses = sessionFacts.contains(.setsUserVariable) ? StatementClasses(.session) : []
            return classes.isSubset(of: Self.recordableClasses.union(own))
                && sessionFacts.isSubset(of: Self.recordableFacts)
        }
    }
}
