import Digests
import EventLoop
import LocalDatabase
import MySQLProtocol
import SchemaCatalog
import SessionMachine
import StatementGate

/// Remembers, by the shape of a statement, what the functions, triggers, defaults and views that it reaches do with its
/// session.
struct ReachCache {
    static let traits: SchemaTraits = [.leavesHiddenState, .sequence, .readsConnectionID, .comparesConnectionID]

    private static let slotCount: Int = 1024
    /// The wait of a statement without a call. The node reads a changed definition within milliseconds, unless it is
    /// locked.
    static let waitMsMax: Int = 250
    private static let runningClasses: StatementClasses = [
        StatementClasses(.read), StatementClasses(.lockingRead), StatementClasses(.write), StatementClasses(.session),
        StatementClasses(.opaque),
    ]

    /// A shape's hash chooses its slot, where it replaces any other.
    private var slots: [(hash: UInt64, generation: UInt64, traits: SchemaTraits)?] = Array(
        repeating: nil,
        count: ReachCache.slotCount
    )

    /// Returns nil if a definition must be read first.
    mutating func reach(
        of statement: Statement,
        in database: [UInt8]?,
        mode: @autoclosure () -> LexicalMode,
        _ schema: SharedSchema
    ) -> SchemaTraits? {
        guard !schema.traits.isDisjoint(with: Self.traits.union(.stale)), statement.form.executesStatement else {
            return []
        }
        var current: [UInt8]? = database
        if case .execution(let values) = statement.form { current = values.database }
        let hash: UInt64 = (current ?? []).withUnsafeBytes {
            Digests.xxh3($0, seed: statement.classification.shapeHash)
        }
        let index: Int = Int(hash % UInt64(Self.slotCount))
        let generation: UInt64 = schema.generation
        // The shape does not show the text of dynamic SQL.
        let isCached: Bool = statement.classification.dynamicStatement == nil
        if isCached, let known = slots[index], known.hash == hash, known.generation == generation {
            return known.traits
        }
        var found: SchemaTraits? = []
        if let (text, path) = Self.question(about: statement, in: database, mode: mode()) {
            found = schema.traits(reachedBy: text, along: path)?.intersection(Self.traits)
        }
        if isCached { slots[index] = found.map { (hash, generation, $0) } }
        return found
    }

    /// If the definitions cannot be read in time, the statement counts as reaching every known object, and a call as
    /// leaving state.
    static func awaitReach(
        of statement: Statement,
        in database: [UInt8]?,
        mode: LexicalMode,
        _ schema: SharedSchema,
        on loop: EventLoop,
        done: @escaping (SchemaTraits) -> Void
    ) {
        guard let (text, path) = question(about: statement, in: database, mode: mode) else { return done([]) }
        let hasCall: Bool = !statement.classification.sessionFacts.isDisjoint(with: [.callsFunction, .callsRoutine])
        schema.awaitReach(
            of: text,
            along: path,
            millisecondsMax: hasCall ? SharedSchema.waitMsMax : waitMsMax,
            on: loop
        ) {
            done(($0?.traits ?? schema.traits.union(hasCall ? .assignsVariable : [])).intersection(traits))
        }
    }

    /// Returns nil if the statement runs no definition, although it may name some.
    static func question(about statement: Statement, in database: [UInt8]?, mode: LexicalMode) -> (
        Mentions, SchemaIndex.Path
    )? {
        let kind: Classification = statement.classification
        let text: Mentions = statement.mentions(in: database, mode: mode)
        if kind.mayRunProgram || kind.dynamicStatement != nil { return (text, .all) }
        let mayQuery: Bool =
            kind.classes.contains(.tableDefinition)
            ? ["create", "table", "select"].allSatisfy(text.mayContain)
            : !kind.classes.isDisjoint(with: runningClasses) && SQLText.firstWords(1, of: statement.sql) != "SHOW"
        guard mayQuery else { return nil }
        let calls: Mentions = statement.mentions(
            SessionFunctions.qualifiedCalls(in: statement.sql, mode: mode),
            in: database
        )
        return (text, .fromStatement(isWrite: kind.classes.contains(.write), calls: calls))
    }
}
