import ClusterModel
import LocalDatabase
import MariaDBConnector
import SchemaCatalog
import SessionMachine

/// A statement's wait for the marks of its sequences.
///
/// DDL that waits for the session's transaction locks the `SequenceKeeper` out, which is a deadlock that the server
/// cannot see. The session then reads the sequence itself, under the metadata lock that it has.
struct SequenceWait {
    private static let timeoutVariable: String = "lock_wait_timeout"

    let scope: SessionScope
    let lease: ConnectionLease
    let keeper: SequenceWatch.Keeper
    let done: (StepResult) -> Void

    /// - Parameter isRunning: whether the statement still occupies its connection.
    func begin(_ use: SequenceUse, isRunning: Bool) {
        var use: SequenceUse = use
        // A temporary table could hide the sequence.
        use.canReadLocked =
            !isRunning && lease.connection.inTransaction && !scope.localState.pins.mayHaveTemporaryTables
        submit(use)
    }

    private func submit(_ use: SequenceUse) {
        scope.environment.callDelegate { [keeper] _, reply in
            keeper(use, reply)
        } done: { (outcome: SequenceWatch.Outcome) in
            switch outcome {
            case .replicated: done(.succeeded)
            case .failed(let reason): done(.failure(StepFailure(reason)))
            case .locked(let sequences):
                var use: SequenceUse = use
                use.requested.formUnion(sequences)
                // The session's character set may spell other names differently.
                read(sequences.filter { ($0.database + $0.name).allSatisfy(\.isASCII) }[...], for: use)
            }
        }
    }

    private func read(_ sequences: ArraySlice<ObjectName>, for use: SequenceUse) {
        let connection: MariaDBConnection = lease.connection
        guard let sequence = sequences.first, lease.isActive, connection.isOpen else { return submit(use) }
        scope.state.diagnosticsOverwritten()
        let timeout: String? = connection.session.variables[Self.timeoutVariable]
        connection.query(SequenceMarks.stateSQL(sequence)) { result in
            // The server reports the temporary value of SET STATEMENT, but not that it restores the former one.
            connection.session.record(variable: Self.timeoutVariable, timeout)
            var use: SequenceUse = use
            use.lockedStates[sequence] = (try? result.get())?.rows.first.flatMap(SequenceState.init)
            read(sequences.dropFirst(), for: use)
        }
    }
}
