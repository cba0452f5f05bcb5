import StatementGate

/// The connections that hold the counts and conditions of a session's earlier statements. Any other connection would
/// give wrong ones.
struct DiagnosticsOrigin {
    /// The number changes whenever the session loses its connection on that side.
    enum Place: Equatable {
        case local(Int)
        case master(Int)
        case nowhere
    }

    /// `ROW_COUNT()` belongs to the last statement.
    private var lastStatement: Place?
    /// `FOUND_ROWS()` belongs to the last query.
    private var lastQuery: Place?
    /// Warnings and errors last until a statement uses a table. This is nil if there are certainly none.
    private(set) var conditions: Place?
    /// Whether only the node's copy has the conditions.
    var areConditionsCopied: Bool = false
    /// Whether the node has read a table behind the current statement, in its connection.
    var isOverwritten: Bool = false

    /// - Parameter usedTable: is false if the text does not show that.
    mutating func statementRan(
        at place: Place,
        setsFoundRows: Bool,
        hadConditions: Bool,
        usedTable: @autoclosure () -> Bool
    ) {
        let place: Place = isOverwritten ? .nowhere : place
        lastStatement = place
        if setsFoundRows || isOverwritten { lastQuery = place }
        isOverwritten = false
        let replacesConditions: Bool = hadConditions || conditions != nil && usedTable()
        guard replacesConditions else { return }
        conditions = hadConditions ? place : nil
        areConditionsCopied = false
    }

    /// The node has read the counts from one connection, and will give them to the next.
    mutating func countsMoved(from old: Place, to new: Place, withFoundRows: Bool) {
        if lastStatement == old { lastStatement = new }
        if lastQuery == old, withFoundRows { lastQuery = new }
        if conditions == old, areConditionsCopied { conditions = new }
    }

    mutating func queryMayHaveRun(at place: Place) {
        let isElsewhere: Bool = lastQuery != nil && lastQuery != place
        lastQuery = isElsewhere ? .nowhere : place
    }

    /// - Parameters:
    ///   - place: the connection that would answer.
    ///   - hadConditions: whether the last reply was an error or had warnings. Without conditions, every connection
    ///     gives the same answer.
    func missingCounts(at place: Place, hadConditions: Bool) -> EarlierCounts {
        func isElsewhere(_ origin: Place?) -> Bool { origin != nil && origin != place }
        var missing: EarlierCounts = []
        if isElsewhere(lastQuery) { missing.insert(.foundRows) }
        if isElsewhere(conditions) { missing.insert(.conditions) }
        if isElsewhere(lastStatement) {
            missing.insert(.rowCount)
            if hadConditions || conditions != nil { missing.insert(.conditions) }
        }
        return missing
    }
}
