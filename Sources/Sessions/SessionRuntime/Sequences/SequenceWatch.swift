import EventLoop
import LocalDatabase
import MySQLProtocol
import SchemaCatalog
import SessionMachine
import StatementGate
import Synchronization

/// A statement that has run, and whose reply must wait until the marks of its sequences are replicated.
struct SequenceUse: Sendable {
    let mentions: Mentions
    /// Whether the statement may have created, renamed or dropped a sequence.
    let isDDL: Bool
    /// Whether the session may hold table locks, which may be what keeps the node from reading a sequence. No other
    /// statement's refill is then missing from the log.
    let mayHoldLocks: Bool
    /// Whether the session offers to read the sequences that the keeper finds locked.
    var canReadLocked: Bool = false
    /// The sequences that the keeper has asked the session to read.
    var requested: Set<ObjectName> = []
    /// The states that the session has read. Its transaction keeps DDL away from these sequences.
    var lockedStates: [ObjectName: SequenceState] = [:]
}

/// Tells the client loops of a master which statements need its `SequenceKeeper`. It is thread-safe.
///
/// A reply can be read after its database has stopped. It still goes to the keeper of that run, which then fails it.
final class SequenceWatch: Sendable {
    enum Outcome: Sendable {
        case replicated
        case failed(reason: String)
        /// The session must read these sequences itself, and ask again.
        case locked([ObjectName])
    }

    /// Replicates the marks that a statement needs.
    typealias Keeper = @LoopActor @Sendable (SequenceUse, @escaping @LoopActor @Sendable (Outcome) -> Void) -> Void

    private struct Keepers {
        /// Nil unless this node serves as master.
        var current: Keeper?
        /// The keeper of the statements that began before `runBeganNs`.
        var former: Keeper?
        var runBeganNs: UInt64 = 0
    }

    private static let ddlClasses: StatementClasses = [StatementClasses(.tableDefinition), StatementClasses(.drop)]

    private let schema: SharedSchema
    private let keepers: Mutex<Keepers> = Mutex(Keepers())

    init(_ schema: SharedSchema) { self.schema = schema }

    func publish(_ new: @escaping Keeper) { keepers.withLock { $0.current = new } }

    /// Call this when the database opens again after its keeper has stopped, before another keeper starts.
    func beginRun(nowNs: UInt64) {
        keepers.withLock { if let stopped = $0.current { $0 = Keepers(former: stopped, runBeganNs: nowNs) } }
    }

    private func keeper(at beganNs: UInt64) -> Keeper? {
        let found: Keepers = keepers.withLock { $0 }
        return beganNs < found.runBeganNs ? found.former : found.current
    }

    /// Returns false for nearly all statements on a server without sequences.
    func mayConcern(_ kind: Classification) -> Bool {
        schema.traits.contains(.sequence) || kind.sessionFacts.contains(.advancesSequence)
            || !kind.classes.isDisjoint(with: Self.ddlClasses)
    }

    /// Returns nil if the statement can have used or changed no sequence.
    func use(by statement: Statement, beganNs: UInt64, _ session: borrowing LocalState, mode: LexicalMode) -> (
        SequenceUse, Keeper
    )? {
        let kind: Classification = statement.classification
        let isDDL: Bool = !kind.classes.isDisjoint(with: Self.ddlClasses)
        let drawsOnlyThroughView: Bool = !isDDL && !kind.mayAdvanceSequence && !kind.hasCompoundStatement
        guard statement.form.executesStatement,
            !drawsOnlyThroughView || schema.mayHaveSessionView && kind.classes != StatementClasses(.transaction),
            let keeper = keeper(at: beganNs)
        else { return nil }
        let mentions: Mentions = statement.mentions(in: session.database, mode: mode)
        if isDDL {
            guard schema.traits.contains(.sequence) || mentions.mayContain("sequence") else { return nil }
        } else {
            let reached: (names: Set<ObjectName>, isComplete: Bool) = schema.sequences(
                reachedBy: mentions,
                along: drawsOnlyThroughView ? .fromViews : .all
            )
            guard !reached.names.isEmpty || !reached.isComplete else { return nil }
        }
        let mayHoldLocks: Bool = session.pins.contains(.tableLocks) || kind.sessionFacts.contains(.locksTables)
        return (SequenceUse(mentions: mentions, isDDL: isDDL, mayHoldLocks: mayHoldLocks), keeper)
    }
}
