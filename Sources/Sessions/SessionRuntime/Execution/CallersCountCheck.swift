import ClusterModel
import SchemaCatalog
import SessionMachine
import StatementGate

/// Refuses a statement whose routines would read the counts of an earlier statement from a connection that has not run it.
struct CallersCountCheck {
    let scope: SessionScope
    let lease: ConnectionLease
    let mode: LexicalMode

    /// Whether `check` has anything to do.
    static func isNeeded(for statement: LocalStatement, _ scope: SessionScope) -> Bool {
        statement.countsReadByRoutines == nil && statement.statement.mayCallRoutine
            && (statement.options.pinnedValues != nil || statement.transactionIDPlan != nil || mayMissCounts(statement.options, scope))
            && !scope.environment.hasNoCountReaders
    }

    /// Whether the session's connection may lack a count of its earlier statements.
    static func mayMissCounts(_ options: RunOptions, _ scope: SessionScope) -> Bool {
        !options.missingCounts.isEmpty
            || inPlace(&scope.state) { [replies = scope.replies] in
                $0.local.savedRowCount != nil || !$0.missingCounts(hadConditions: replies.hadConditions).isEmpty
            }
    }

    private static func missingCounts(for statement: LocalStatement, _ scope: SessionScope) -> EarlierCounts {
        let missing: EarlierCounts = scope.state.missingCounts(hadConditions: scope.replies.hadConditions).union(statement.options.missingCounts)
        // A query of the node's own comes immediately before such a statement.
        return statement.options.pinnedValues != nil || statement.transactionIDPlan != nil ? missing.union(.rowCount) : missing
    }

    /// Calls `done` with the statement to run, unless the lease ends first.
    func check(_ statement: LocalStatement, done: @escaping (Result<LocalStatement, ReplyError>) -> Void) {
        let missing: EarlierCounts = Self.missingCounts(for: statement, scope)
        // `RowCountRestorer` must know which counts to give back and to keep.
        let relevant: EarlierCounts = scope.localState.savedRowCount == nil ? missing : missing.union([.rowCount, .foundRows])
        findReads(relevant.members[...], statement.statement, found: []) { reads in
            var checked: LocalStatement = statement
            checked.countsReadByRoutines = reads
            done(reads.isDisjoint(with: missing) ? .success(checked) : .failure(.callersCountGone))
        }
    }

    private func findReads(
        _ counts: ArraySlice<EarlierCounts>, _ statement: Statement, found: EarlierCounts, _ done: @escaping (EarlierCounts) -> Void
    ) {
        guard let count = counts.first else { return done(found) }
        let opening: ProgramOpening? = ProgramOpening(statement.sql, isRequest: true, for: count, mode: mode)
        // Most writes call nothing, so unknown routines stop only a statement in which the gate has seen a call.
        let kind: Classification = statement.classification
        let hasCall: Bool = !kind.sessionFacts.isDisjoint(with: [.callsRoutine, .callsFunction]) || kind.classes.contains(.opaque)
        let called: Set<String>? = hasCall && opening?.runsDynamicSQL == true ? nil : opening?.calledNames
        let text: Mentions = statement.mentions(called, in: scope.localState.database)
        scope.environment.check(text, reaches: SchemaTraits(reading: count), along: .inheriting(count)) { isRead in
            if lease.isActive { findReads(counts.dropFirst(), statement, found: isRead ?? hasCall ? found.union(count) : found, done) }
        }
    }
}

extension ReplyError {
    fileprivate static let callersCountGone: ReplyError = ReplyError(
        .diagnosticsGone,
        """
        a routine that this may call reads the counts or warnings of an earlier statement, which ran in another database connection; \
        this was not run: run both statements in one transaction
        """)
}
