import StatementGate

/// The connections that hold the counts and conditions of a session's earlier statements. Any other connection would give wrong ones.
struct DiagnosticsOrigin {
    /// The number changes whenever the session loses its connection on that side.
    enum Place: Equatable {
        case local(Int)
        case master(Int)
        case nowhere
    }

    /// `ROW_COUNT()` and the warnings belong to the last statement.
    private var lastStatement: Place?
    /// `FOUND_ROWS()` belongs to the last query.
    private var lastQuery: Place?
    /// Whether the node has read a table behind the current statement, in its connection.
    var isOverwritten: Bool = false

    mutating func statementRan(at place: Place, setsFoundRows: Bool) {
        guard !isOverwritten else { return (lastStatement, lastQuery, isOverwritten) = (.nowhere, .nowhere, false) }
        lastStatement = place
        if setsFoundRows { lastQuery = place }
    }

    mutating func queryMayHaveRun(at place: Place) { lastQuery = lastQuery ?? place == place ? place : .nowhere }

    /// - Parameters:
    ///   - place: the connection that would answer.
    ///   - hadConditions: whether the last reply was an error or had warnings. If it had none, every connection gives the same answer.
    func missingCounts(at place: Place, hadConditions: Bool) -> EarlierCounts {
        let missing: EarlierCounts = lastQuery ?? place == place ? [] : .foundRows
        return lastStatement ?? place == place ? missing : missing.union(hadConditions ? [.rowCount, .conditions] : .rowCount)
    }
}
