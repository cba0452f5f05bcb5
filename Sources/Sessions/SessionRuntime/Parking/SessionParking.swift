import ClusterModel
import LocalDatabase
import MariaDBConnector
import SchemaCatalog
import SessionMachine

/// Takes a session's state out of its connection, so that the connection can serve another session.
final class SessionParking {
    /// The cases are in the order in which sessions are parked.
    enum Cost: Comparable {
        case none
        /// A later `GET DIAGNOSTICS` or `LASTVAL()` gets an error.
        case lastValues
    }

    /// The server needs about 0.1 µs for each row that it counts.
    private static let foundRowsMax: UInt64 = 100_000

    private let scope: SessionScope
    private let connections: SessionConnection
    /// Whether the connection has turned out to have state that cannot be copied. Only another statement can change
    /// that.
    private var isRefused: Bool = false

    init(_ scope: SessionScope, _ connections: SessionConnection) {
        self.scope = scope
        self.connections = connections
    }

    /// Returns a query that gives a new connection this `FOUND_ROWS()`.
    static func restoringSQL(foundRows: UInt64) -> String {
        let list: String = "CONCAT('[', REPEAT('0,', \(foundRows - 1)), '0]')"
        return "SELECT SQL_CALC_FOUND_ROWS 1 FROM JSON_TABLE(\(list), '$[*]' COLUMNS (n FOR ORDINALITY)) AS t LIMIT 0"
    }

    /// It is nil if the session must keep its connection.
    var cost: Cost? {
        guard !isRefused, connections.isReplaceable, !scope.connectionHold.isActive, !hasSettingWithState,
            inPlace(&scope.state, { [role = scope.environment.role] in $0.canPark(role: role) })
        else { return nil }
        guard scope.localState.sequenceValues.mayExist else {
            return scope.state.hasLocalConditions ? .lastValues : Cost.none
        }
        // A default or a trigger would silently get NULL.
        return scope.environment.sharedState.schema.traits.isDisjoint(with: [.readsLastValue, .stale])
            ? .lastValues : nil
    }

    /// Under these settings the connection keeps more than their values, such as profiles or the last inserted row.
    private var hasSettingWithState: Bool {
        guard let variables = connections.owned?.session.variables, !variables.isEmpty else { return false }
        return variables["sql_auto_is_null"] == "ON"
            || ["profiling", "optimizer_trace", "system_versioning_asof"].contains { variables[$0] != nil }
    }

    func statementWillRun() { isRefused = false }

    /// Requires that `cost` is not nil. Calls `done` unless the session ends first, whether or not the connection was
    /// released.
    func park(done: @escaping () -> Void) {
        guard let connection = connections.owned else { return done() }
        let lease: ConnectionLease = connections.beginLease(on: connection)
        let refuse: () -> Void = { [self] in
            isRefused = true
            connections.recordStatus(of: connection)
            done()
        }
        var counts: StateReader.Counts?
        var foundRows: UInt64?
        lease.query("VALUES (\(StateReader.countColumns), CAST(FOUND_ROWS() AS BINARY)) LIMIT 1") {
            var row: RowReader = RowReader((try? $0.get())?.rows.first ?? [])
            counts = StateReader.Counts(&row)
            foundRows = row.number()
        }
        connections.copyConditions(of: connection)
        lease.query("DO 0") { [self] _ in
            guard let counts, let foundRows else {
                scope.localState.diagnosticsLost()
                return refuse()
            }
            StateReader(scope: scope, lease: lease).save(counts)
            // An error has no status flags, so this reply may be the first to show a transaction.
            guard !connection.inTransaction else { return refuse() }
            copyVariables(lease) { [self] isCopied in
                guard isCopied else { return refuse() }
                connections.endLease()
                scope.state.park(foundRows: foundRows <= Self.foundRowsMax ? foundRows : nil)
                connections.suspend()
                done()
            }
        }
    }

    private func copyVariables(_ lease: ConnectionLease, done: @escaping (Bool) -> Void) {
        guard scope.state.needsVariablesCarried else { return done(true) }
        var hasRead: Bool = false
        UserVariableReader(scope: scope, connection: lease.connection, isCurrent: { lease.isActive }).copyToSettings {
            hasRead = true
        } done: { [scope] isCopied in
            guard lease.isActive else { return }
            if hasRead, !isCopied { scope.localState.diagnosticsLost() }
            done(isCopied)
        }
    }
}
