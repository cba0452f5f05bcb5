import ClusterModel
import MySQLProtocol
import SchemaCatalog
import SessionMachine
import StatementGate

/// Refuses a statement whose routines, triggers or views would read the counts of an earlier statement from a
/// connection that has not run it.
struct CallersCountCheck {
    let scope: SessionScope
    let lease: ConnectionLease
    let mode: LexicalMode

    /// Whether `check` has anything to do.
    static func isNeeded(for statement: LocalStatement, _ scope: SessionScope) -> Bool {
        statement.countsReadByRoutines == nil && !scope.environment.hasNoCountReaders
            && statement.statement.form.executesStatement && statement.classification.transactionVerb == nil
            && (statement.options.pinnedValues != nil || followsOwnQuery(statement)
                || mayMissCounts(statement.options, scope))
    }

    /// Whether the node may store a transaction's ID, or pin the clock, immediately before the statement.
    private static func followsOwnQuery(_ statement: LocalStatement) -> Bool {
        statement.transactionIDPlan != nil || statement.classification.usesClockOrRandom
            || statement.classification.hasReturningClause
    }

    /// Whether the session's connection may lack a count of its earlier statements.
    static func mayMissCounts(_ options: RunOptions, _ scope: SessionScope) -> Bool {
        !options.missingCounts.isEmpty
            || inPlace(&scope.state) { [replies = scope.replies] in
                $0.local.savedRowCount != nil || $0.hasCopiedConditions
                    || !$0.missingCounts(hadConditions: replies.hadConditions).isEmpty
            }
    }

    private static func missingCounts(for statement: LocalStatement, _ scope: SessionScope) -> EarlierCounts {
        var missing: EarlierCounts = scope.state.missingCounts(hadConditions: scope.replies.hadConditions).union(
            statement.options.missingCounts
        )
        if scope.state.hasCopiedConditions { missing.insert(.conditions) }
        // A replay does not know the count that the first run has seen.
        return statement.options.pinnedValues != nil ? missing.union(.rowCount) : missing
    }

    /// Calls `done` with the statement to run, unless the lease ends first.
    func check(_ statement: LocalStatement, done: @escaping (Result<LocalStatement, ReplyError>) -> Void) {
        let missing: EarlierCounts = Self.missingCounts(for: statement, scope)
        // `RowCountRestorer` must know which counts to give back and to keep.
        let relevant: EarlierCounts =
            scope.localState.savedRowCount == nil && !Self.followsOwnQuery(statement)
            ? missing : missing.union([.rowCount, .foundRows])
        findReads(relevant.members[...], statement.statement, found: []) { reads in
            var checked: LocalStatement = statement
            checked.countsReadByRoutines = reads
            guard reads.isDisjoint(with: missing) else { return done(.failure(.callersCountGone)) }
            guard reads.contains(.rowCount) else { return done(.success(checked)) }
            StateReader(scope: scope, lease: lease).saveRowCount { [checked] in done(.success(checked)) }
        }
    }

    private func findReads(
        _ counts: ArraySlice<EarlierCounts>,
        _ statement: Statement,
        found: EarlierCounts,
        _ done: @escaping (EarlierCounts) -> Void
    ) {
        guard let count = counts.first else { return done(found) }
        let opening: ProgramOpening? = ProgramOpening(statement.sql, isRequest: true, for: count, mode: mode)
        // Most writes call nothing, so unknown routines stop only a statement in which the gate has seen a call.
        let kind: Classification = statement.classification
        let hasCall: Bool =
            !kind.sessionFacts.isDisjoint(with: [.callsRoutine, .callsFunction]) || kind.classes.contains(.opaque)
        let called: Set<String>? = hasCall && opening?.runsDynamicSQL == true ? nil : opening?.calledNames
        let all: Mentions = statement.mentions(in: scope.localState.database, mode: mode)
        let isDynamic: Bool = kind.dynamicStatement != nil && !kind.hasCompoundStatement
        let text: Mentions = isDynamic ? all : statement.mentions(called, in: scope.localState.database)
        let trait: SchemaTraits = SchemaTraits(reading: count)
        let tables: SchemaIndex.Path = .inheritingThroughTables(
            count,
            isWrite: kind.rowChange != nil || isDynamic && kind.classes.contains(.write)
        )
        scope.environment.check(text, reaches: trait, along: .inheriting(count)) { byRoutine in
            scope.environment.check(all, reaches: trait, along: tables) { byTable in
                let isRead: Bool = byRoutine ?? hasCall || byTable == true && (isDynamic || !kind.mayRunProgram)
                if lease.isActive {
                    findReads(counts.dropFirst(), statement, found: isRead ? found.union(count) : found, done)
                }
            }
        }
    }
}

extension ReplyError {
    fileprivate static let callersCountGone: ReplyError = ReplyError(
        .diagnosticsGone,
        """
        a routine, trigger or view that this may reach reads the counts or warnings of an earlier statement, which ran \
        in another database connection; this was not run: run both statements in one transaction
        """
    )
}
