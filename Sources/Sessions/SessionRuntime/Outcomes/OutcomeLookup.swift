import ClusterModel
import LocalDatabase
import MariaDBConnector
import NodeCore
import NodeLogging
import SessionMachine

/// Finds the outcome of a transaction by its ID.
struct OutcomeLookup {
    typealias Completion = (Result<TransactionOutcome, ReplyError>) -> Void

    private static let quorumWaitMs: Int = 1000

    private let environment: SessionEnvironment

    init(_ environment: SessionEnvironment) { self.environment = environment }

    private var outcomes: OutcomeRegistry { environment.outcomes }

    /// Calls `done` with nil if the local database does not have the ID.
    func findLocally(_ id: TransactionID, _ done: @escaping (Result<TransactionOutcome?, ReplyError>) -> Void) {
        environment.administratorConnection.query(OutcomeTable.selectGTIDSQL(id)) { result in
            switch result {
            case .success(let found):
                guard !found.rows.isEmpty else { return done(.success(nil)) }
                let gtid = found.firstField.flatMap { GTID($0) } ?? outcomes.gtid(of: id)
                done(.success(gtid.map(outcomes.lacksQuorum) ?? false ? .open : .committed(gtid)))
            case .failure(let error) where error.isMissingTable: done(.success(nil))
            case .failure(let error): done(.failure(PoolError.databaseDown(error).reply))
            }
        }
    }

    /// Finds the definitive outcome. This node must be the master, because only the master knows that a transaction did
    /// not commit.
    func findOnMaster(_ id: TransactionID, _ done: @escaping Completion) {
        outcomes.fence(id)
        if outcomes.isUndecided(id) { return done(.success(.open)) }
        let threads: [UInt] = outcomes.lostConnectionIDs(of: id)
        guard !threads.isEmpty else { return findInTable(id, done) }
        // The connection broke, and its server thread may still be committing.
        environment.administratorConnection.query(OutcomeTable.existingThreadsSQL(threads)) { result in
            guard (try? result.get())?.rows.isEmpty == true else { return done(.success(.open)) }
            findInTable(id, done)
        }
    }

    /// A gateway cannot wait until it has applied a commit. If the GTID is unknown, a quorum must therefore have the
    /// whole binlog, and the end of that stands for the GTID of an automatic ID.
    func findForGateway(_ id: TransactionID, _ done: @escaping Completion) {
        findOnMaster(id) { result in
            guard case .success(.committed(nil)) = result else { return done(result) }
            environment.administratorConnection.query("SELECT @@GLOBAL.gtid_binlog_pos") { found in
                guard let end = (try? found.get())?.firstField.flatMap({ Position(list: $0) }) else {
                    return done(.success(.open))
                }
                let committed: TransactionOutcome = .committed(id.isAutomatic ? end.gtid : nil)
                guard environment.commitsWaitForQuorum else {
                    return done(.success(environment.role == .master ? committed : .open))
                }
                _ = environment.appliedPosition.wait(for: end, milliseconds: Self.quorumWaitMs, on: environment.loop) {
                    done(.success($0 && environment.commitsWaitForQuorum ? committed : .open))
                }
            }
        }
    }

    private func findInTable(_ id: TransactionID, _ done: @escaping Completion) {
        findLocally(id) { result in
            switch (result, environment.node.notReadyError) {
            case (.failure(let error), let notReady): done(.failure(notReady ?? error))
            // The master is not ready yet. Transactions that its database had at startup count as committed only once a
            // quorum has them.
            case (.success(let found), let notReady?): done(found == nil ? .failure(notReady) : .success(.open))
            case (.success(let found?), nil): done(.success(found))
            // The clock of the node that asks may have stopped while its machine was suspended.
            case (.success(nil), nil) where id.mayHaveExpired(unixTimeMs: WallClock.unixTimeMs()):
                done(
                    .failure(
                        ReplyError(
                            .notReady,
                            "the id is so old that it may have been deleted: its outcome is not known"
                        )
                    )
                )
            case (.success(nil), nil): confirmNotCommitted(done)
            }
        }
    }

    /// A newer master could have committed the transaction, so this node first confirms that it still leads.
    private func confirmNotCommitted(_ done: @escaping Completion) {
        guard environment.commitsWaitForQuorum else { return done(.success(.notCommitted)) }
        environment.callDelegate {
            $0.confirmedPosition($1)
        } done: { (confirmed: Result<Position, ReplyError>) in
            let message =
                """
                it is not committed here, and too few nodes confirmed that this is still the master: its outcome is \
                not known now
                """
            done(
                confirmed.map { _ in .notCommitted }.mapError {
                    $0.code == .node(.noQuorum) ? ReplyError(.noQuorum, message) : $0
                }
            )
        }
    }
}
