import EventLoop
import LocalDatabase
import MySQLProtocol
import SessionMachine
import StatementGate
import Synchronization

/// A statement that has run, and whose reply must wait until the marks of its sequences are replicated.
struct SequenceUse: Sendable {
    /// See `SequenceReach.sequences(namedBy:)`. Nil if the statement may have used any sequence.
    let words: Set<String>?
    /// Whether the statement may have created or renamed a sequence, or has used one that the node does not know.
    let changesList: Bool
    /// Whether the session may hold table locks, which may be what keeps the node from reading a sequence.
    let mayHoldLocks: Bool
    /// Whether the statement can have drawn only under its session's table locks. No other statement's refill is then missing from the log.
    let drawsOnlyUnderLocks: Bool
    /// Whether the session offers to read the sequences that the keeper finds locked.
    var canReadLocked: Bool = false
    /// The sequences that the keeper has asked the session to read.
    var requested: Set<SequenceName> = []
    /// The states that the session has read. Its transaction keeps DDL away from these sequences.
    var lockedStates: [SequenceName: SequenceState] = [:]
}

/// Tells the client loops of a master which statements need its `SequenceKeeper`. It is thread-safe.
///
/// A reply can be read after its database has stopped. It still goes to the keeper of that run, which then fails it.
final class SequenceWatch: Sendable {
    enum Outcome: Sendable {
        case replicated
        case failed(reason: String)
        /// The session must read these sequences itself, and ask again.
        case locked([SequenceName])
    }

    /// Replicates the marks that a statement needs.
    typealias Keeper = @LoopActor @Sendable (SequenceUse, @escaping @LoopActor @Sendable (Outcome) -> Void) -> Void

    private struct State {
        var keeper: Keeper?
        /// Nil until the sequences are listed.
        var reach: SequenceReach?
    }

    private static let ddlClasses: StatementClasses = [StatementClasses(.tableDefinition), StatementClasses(.drop)]

    private let state: Mutex<State> = Mutex(State())
    /// The state for the statements that began before `runBeganNs`.
    private let formerState: Mutex<State> = Mutex(State())
    private let runBeganNs: Atomic<UInt64> = Atomic(0)
    /// A lock-free summary, because every statement reads it.
    private let mayExist: Atomic<Bool> = Atomic(false)

    /// - Parameter keeper: nil unless this node serves as master.
    func publish(_ reach: SequenceReach?, by keeper: Keeper?) {
        state.withLock { $0 = State(keeper: keeper, reach: reach) }
        mayExist.store(keeper != nil && reach?.sequences.isEmpty != true, ordering: .releasing)
    }

    /// Call this when the database opens again after its keeper has stopped, before another keeper starts.
    func beginRun(nowNs: UInt64) {
        guard case let stopped = state.withLock({ $0 }), stopped.keeper != nil else { return }
        formerState.withLock { $0 = stopped }
        runBeganNs.store(nowNs, ordering: .releasing)
        publish(nil, by: nil)
    }

    private func state(at beganNs: UInt64) -> State {
        let current: State = state.withLock { $0 }
        return beganNs < runBeganNs.load(ordering: .acquiring) ? formerState.withLock { $0 } : current
    }

    /// Returns false for nearly all statements on a server without sequences.
    func mayConcern(_ kind: Classification, beganNs: UInt64) -> Bool {
        mayExist.load(ordering: .acquiring) || beganNs < runBeganNs.load(ordering: .acquiring)
            || kind.sessionFacts.contains(.advancesSequence) || !kind.classes.isDisjoint(with: Self.ddlClasses)
    }

    /// Returns nil if the statement can have used or changed no sequence.
    ///
    /// - Parameters:
    ///   - generation: the current value of `SharedClientState.routineGeneration`.
    ///   - mayReadViews: whether a view may exist that calls a function or uses a sequence.
    func use(
        by statement: Statement, beganNs: UInt64, hasSucceeded: Bool, _ session: borrowing LocalState, mode: LexicalMode, generation: Int,
        mayReadViews: Bool
    ) -> (SequenceUse, Keeper)? {
        let kind: Classification = statement.classification
        let isDDL: Bool = !kind.classes.isDisjoint(with: Self.ddlClasses)
        let drawsOnlyThroughView: Bool = !isDDL && !kind.mayAdvanceSequence && !kind.hasCompoundStatement
        guard statement.form.executesStatement, !drawsOnlyThroughView || mayReadViews && kind.classes != StatementClasses(.transaction),
            case let current = state(at: beganNs), let keeper = current.keeper
        else { return nil }
        let words: Set<String>? = Self.words(of: statement, in: session.database, mode: mode)
        let isNamed: Bool = words.flatMap { current.reach?.sequences(namedBy: $0).isEmpty } != true
        let isUnknown: Bool = hasSucceeded && kind.sessionFacts.contains(.advancesSequence) && !isNamed && !session.pins.mayHaveTemporaryTables
        let mayDefine: Bool = isDDL && words.map { $0.contains("sequence") || isNamed && !$0.isDisjoint(with: ["rename", "like"]) } ?? true
        let mayHoldLocks: Bool = session.pins.contains(.tableLocks) || kind.sessionFacts.contains(.locksTables)
        let use: SequenceUse = SequenceUse(
            words: words, changesList: isUnknown || mayDefine, mayHoldLocks: mayHoldLocks,
            drawsOnlyUnderLocks: mayHoldLocks && kind.statementCount == 1)
        guard let reach = current.reach, !use.changesList else { return (use, keeper) }
        guard reach.generation == generation else { return reach.sequences.isEmpty ? nil : (use, keeper) }
        return (drawsOnlyThroughView ? words?.isDisjoint(with: reach.views) != true && !reach.views.isEmpty : isNamed) ? (use, keeper) : nil
    }

    private static func words(of statement: Statement, in current: [UInt8]?, mode: LexicalMode) -> Set<String>? {
        // The server ignores accents in the names of routines.
        guard !statement.classification.sessionFacts.contains(.executesPrepared),
            let names = SessionFunctions.identifiers(in: statement.sql, mode: mode),
            names.allSatisfy({ $0.utf8.allSatisfy { $0 < 0x80 } })
        else { return nil }
        let database: [UInt8]? = if case .execution(let values) = statement.form { values.database } else { current }
        return Set(names.flatMap(ObjectNames.words) + ["", ObjectNames.key(String(decoding: database ?? [], as: UTF8.self))])
    }
}
