/// The effects of a SQL text, as determined from its syntax alone.
package struct Classification: Sendable, Equatable {
    /// The classes of everything in the text, including nested statements, routine bodies, dynamic SQL and functions
    /// with side effects.
    package var classes: StatementClasses = []
    package var sessionFacts: SessionFacts = []
    /// The last transaction control statement in the text.
    package var transactionVerb: TransactionVerb?
    /// The unquoted database name of the last USE in the text.
    package var database: [UInt8]? {
        get { details.isEmpty ? nil : details.values.database }
        _modify { yield &details.values.database }
    }
    /// The PREPARE and DEALLOCATE statements in the text, in order.
    package var preparations: [Preparation] {
        get { details.isEmpty ? [] : details.values.preparations }
        _modify { yield &details.values.preparations }
    }
    /// The number of top-level statements.
    package var statementCount = 0
    /// Whether the text runs a compound statement, such as BEGIN NOT ATOMIC … END.
    package internal(set) var hasCompoundStatement: Bool = false

    /// Set if the text is a single administrative statement without a nested statement, subquery or function call. Only
    /// such a text may run with elevated privileges.
    package internal(set) var adminScope: AdminScope?

    /// For a DROP TABLE, the byte range from the first table name to the end of the text.
    var dropTargetRange: Range<Int>? {
        get { details.isEmpty ? nil : details.values.dropTargetRange }
        _modify { yield &details.values.dropTargetRange }
    }

    /// The byte range of the table names if the text is a single DROP TABLE, which may refer to temporary tables.
    package var droppedTablesRange: Range<Int>? {
        statementCount == 1 && classes == StatementClasses(.drop) ? dropTargetRange : nil
    }

    /// The byte range of `[QUERY | CONNECTION] number` after KILL [HARD | SOFT]. The range is empty if the target is
    /// not a number.
    var killArgumentRange: Range<Int>? {
        get { details.isEmpty ? nil : details.values.killArgumentRange }
        _modify { yield &details.values.killArgumentRange }
    }

    package var isKill: Bool { killArgumentRange != nil }

    /// The byte range of the target if the text is a single KILL; empty if the target is not a number. The number is a
    /// client connection ID of the node, not of the database.
    package var killTargetRange: Range<Int>? {
        adminScope == .connections && statementCount == 1 ? killArgumentRange : nil
    }

    /// Whether the only file access is a LOAD DATA LOCAL, which reads a file that the client sends.
    var loadsClientFile = false

    /// Set if the text is a single INSERT, REPLACE, UPDATE or DELETE.
    package internal(set) var rowChange: RowChange?
    package internal(set) var hasReturningClause = false
    /// Whether the text names NOW(), RAND() or a similar function.
    package internal(set) var usesClockOrRandom = false

    package enum RowChange: Sendable {
        case insert, updateOrDelete

        init?(verb: Keyword?) {
            switch verb {
            case .insert, .replace: self = .insert
            case .update, .delete: self = .updateOrDelete
            default: return nil
            }
        }
    }

    /// The scope of a standalone administrative statement.
    package enum AdminScope: Sendable, Hashable {
        /// The server, including `BACKUP` and `FLUSH TABLES … WITH READ LOCK`.
        case server
        /// KILL of another connection. It needs no privilege beyond that of killing one's own account's connections.
        case connections
        case accounts
    }

    /// The location of dynamic SQL whose text is not a literal. Nil in stored programs, compound statements and
    /// multi-statement texts.
    package internal(set) var dynamicText: DynamicText? {
        get { details.isEmpty ? nil : details.values.dynamicText }
        _modify { yield &details.values.dynamicText }
    }
    /// Set if the text is a single EXECUTE whose text is known.
    package internal(set) var dynamicStatement: DynamicStatement? {
        get { details.isEmpty || statementCount > 1 ? nil : details.values.dynamicStatement }
        _modify { yield &details.values.dynamicStatement }
    }
    /// The earlier values that the text of dynamic SQL reads, if it is known and reads any.
    var dynamicReads: EarlierValues? {
        get { details.isEmpty ? nil : details.values.dynamicReads }
        _modify { yield &details.values.dynamicReads }
    }
    /// The sequences whose last value any dynamic SQL of the text reads. It is nil if they are unknown.
    var dynamicSequences: [EarlierValues.Sequence]? {
        get { details.isEmpty ? [] : details.values.dynamicSequences }
        _modify { yield &details.values.dynamicSequences }
    }

    package struct DynamicText: Sendable, Hashable {
        /// The offset of the statement, after the FOR of any SET STATEMENT.
        package let statementOffset: Int
        /// The byte range of the expression that yields the SQL text.
        package let expressionRange: Range<Int>
    }

    /// The offsets of variable names assigned as `@@name`. The server's session tracking reports `@@SESSION.name`
    /// assignments, but not these.
    var unscopedVariableOffsets: [Int] {
        get { details.isEmpty ? [] : details.values.unscopedVariableOffsets }
        _modify { yield &details.values.unscopedVariableOffsets }
    }

    /// Returns the text with `@@name` assignments rewritten to `@@SESSION.name`, so that the server reports them; nil
    /// if there are none.
    package func withExplicitSessionScope(_ sql: [UInt8]) -> [UInt8]? {
        guard !unscopedVariableOffsets.isEmpty else { return nil }
        var sql = sql
        for place in Set(unscopedVariableOffsets).sorted(by: >) { sql.insert(contentsOf: "SESSION.".utf8, at: place) }
        return sql
    }

    /// The references to variables such as `@@socket`, outside of dynamic SQL.
    var endpointReferences: [EndpointVariables.Reference] {
        get { details.isEmpty ? [] : details.values.endpointReferences }
        _modify { yield &details.values.endpointReferences }
    }
    package var refersToEndpoints: Bool { !endpointReferences.isEmpty }

    /// The offset of the semicolon between the only statement and a comment. A server that allows several statements
    /// answers that comment too.
    package internal(set) var semicolonBeforeComment: Int? {
        get { details.isEmpty ? nil : details.values.semicolonBeforeComment }
        _modify { yield &details.values.semicolonBeforeComment }
    }

    /// Whether the text has an unscoped variable, a definer, a reference to an endpoint or a comment after its
    /// semicolon.
    package var mayNeedRewriting: Bool {
        namesDefiner
            || !details.isEmpty
                && (!unscopedVariableOffsets.isEmpty || refersToEndpoints || semicolonBeforeComment != nil)
    }

    /// Whether the determinism analysis has found anything to refuse, check or rewrite.
    package var needsDeterminismCheck: Bool { !details.isEmpty && determinism != Determinism() }

    package internal(set) var assignments: VariableAssignments {
        get { details.isEmpty ? VariableAssignments() : details.values.assignments }
        _modify { yield &details.values.assignments }
    }

    /// The global variables that the text assigns, in order, if it is certain that they run.
    package internal(set) var globalAssignments: [GlobalAssignment] {
        get { details.isEmpty ? [] : details.values.globalAssignments }
        _modify { yield &details.values.globalAssignments }
    }
    /// Whether the text may create, alter or drop an event.
    package internal(set) var changesEvents = false
    /// Whether the text is a SHOW or an EXPLAIN, or names `information_schema` or a binlog variable. See
    /// `MetadataTopics`.
    package internal(set) var readsMetadata = false
    /// Whether the text has a DEFINER clause.
    package internal(set) var namesDefiner = false
    /// The byte ranges of `root@localhost` in DEFINER clauses, outside of dynamic SQL.
    var rootDefinerRanges: [Range<Int>] {
        get { details.isEmpty ? [] : details.values.rootDefinerRanges }
        _modify { yield &details.values.rootDefinerRanges }
    }

    /// Returns the text with CURRENT_USER as the definer in place of `root@localhost`, or nil if it has no such clause.
    package func replacingRootDefiner(_ sql: [UInt8]) -> [UInt8]? {
        guard !rootDefinerRanges.isEmpty else { return nil }
        var sql = sql
        for range in Set(rootDefinerRanges).sorted(by: { $0.lowerBound > $1.lowerBound }) {
            sql.replaceSubrange(range, with: " CURRENT_USER ".utf8)
        }
        return sql
    }

    /// The names of the user variables that the text reads, at most `userVariablesMax`.
    package internal(set) var userVariables: [[UInt8]] {
        get { details.isEmpty ? [] : details.values.userVariables }
        _modify { yield &details.values.userVariables }
    }
    static let userVariablesMax = 100

    /// The determinism analysis of the statements that other nodes re-execute.
    package internal(set) var determinism: Determinism {
        get { details.isEmpty ? Determinism() : details.values.determinism }
        _modify { yield &details.values.determinism }
    }

    /// A hash of the tokens that treats all literals alike, so texts that differ only in their values have the same
    /// hash.
    package internal(set) var shapeHash: UInt64 = 0xcbf2_9ce4_8422_2325

    private var details: DetailsBox = DetailsBox()

    package init() {}

    /// Whether the text is a single read that neither changes nor depends on session state.
    package var isPlainRead: Bool {
        classes == StatementClasses(.read) && sessionFacts.isEmpty && statementCount == 1 && transactionVerb == nil
    }

    /// Whether the text only reads, so that a second run leaves nothing that the first would not. A view can still hide
    /// a write in it.
    package var isRepeatableRead: Bool {
        let facts: SessionFacts = [
            .readsUserVariable, .readsDiagnostics, .readsLastInsertID, .readsLastSequenceValue, .readsNamedLocks,
            .setsForStatement, .countsFoundRows, .callsSleepOrBenchmark, .listsVariables, .listsProcesses,
            .readsConnectionID,
        ]
        return classes == StatementClasses(.read) && sessionFacts.isSubset(of: facts) && transactionVerb == nil
            && !hasCompoundStatement
    }

    /// The highest-ranked class in the text.
    package var statementClass: StatementClass { classes.highest }

    package var lastPreparation: Preparation? { preparations.last }

    /// A statement name that PREPARE defines or DEALLOCATE releases.
    package struct Preparation: Sendable, Equatable {
        /// The name without quotes.
        package let name: [UInt8]
        // The array provides the indirection that a recursive struct needs.
        private let boxedStatement: [Classification]

        init(name: [UInt8], statement: Classification?) {
            self.name = name
            boxedStatement = statement.map { [$0] } ?? []
        }

        /// The classification of the prepared statement, or nil for a DEALLOCATE.
        package var statement: Classification? { boxedStatement.first }
    }
}

extension Classification {
    /// The properties that few statements have.
    private struct Details: Equatable {
        var database: [UInt8]?
        var preparations: [Preparation] = []
        var dropTargetRange: Range<Int>?
        var killArgumentRange: Range<Int>?
        var dynamicText: DynamicText?
        var dynamicStatement: DynamicStatement?
        var dynamicReads: EarlierValues?
        var dynamicSequences: [EarlierValues.Sequence]? = []
        var unscopedVariableOffsets: [Int] = []
        var semicolonBeforeComment: Int?
        var endpointReferences: [EndpointVariables.Reference] = []
        var assignments: VariableAssignments = VariableAssignments()
        var globalAssignments: [GlobalAssignment] = []
        var rootDefinerRanges: [Range<Int>] = []
        var userVariables: [[UInt8]] = []
        var determinism: Determinism = Determinism()
    }

    /// Keeps the details behind one reference, because every statement's classification is copied many times.
    private struct DetailsBox: Equatable {
        private var storage: [Details] = []

        /// If this is true, all details have their defaults.
        var isEmpty: Bool { storage.isEmpty }

        var values: Details {
            get { storage.first ?? Details() }
            _modify {
                if storage.isEmpty { storage.append(Details()) }
                yield &storage[0]
            }
        }

        static func == (one: DetailsBox, other: DetailsBox) -> Bool { one.values == other.values }
    }
}
