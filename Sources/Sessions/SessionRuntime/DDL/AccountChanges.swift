import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeLogging

/// The state of some accounts before a statement. An account statement that fails keeps what it has changed so far, and
/// logs nothing.
struct AccountChanges {
    private let environment: SessionEnvironment
    private let digestsSQL: String
    private let before: Set<AccountReplication.Digest>

    /// Calls `done` with nil if the accounts cannot be read. The comparison of accounts then reports any difference.
    ///
    /// - Parameter users: SQL expressions for the names of the users and roles that the statement may change, or nil
    ///   for any.
    static func read(of users: [String]?, _ environment: SessionEnvironment, done: @escaping (AccountChanges?) -> Void)
    {
        let sql: String = AccountReplication.digestsSQL(of: users)
        environment.administratorConnection.query(sql) { result in
            done(
                (try? result.get()).map {
                    AccountChanges(
                        environment: environment,
                        digestsSQL: sql,
                        before: AccountReplication.Digest.all(in: $0.rows)
                    )
                }
            )
        }
    }

    /// Replicates the accounts that have changed since. It calls `done` once they are in the log, or after
    /// `replication.ackTimeoutMs`.
    func replicate(done: @escaping () -> Void) {
        environment.administratorConnection.query(digestsSQL) { result in
            guard case .success(let found) = result else { return done() }
            let changed: Set<AccountReplication.Digest> = before.symmetricDifference(
                AccountReplication.Digest.all(in: found.rows)
            )
            guard !changed.isEmpty else { return done() }
            var pending: (() -> Void)? = done
            let timer: TimerID = environment.loop.after(milliseconds: environment.settings.replication.ackTimeoutMs) {
                pending.take()?()
            }
            let accounts: Set<String> = Set(changed.compactMap(\.account))
            AccountReplication(of: accounts.sorted(), environment.loop, environment.administratorConnection.target).run
            { result in
                environment.loop.cancel(timer)
                report(result, accounts)
                pending.take()?()
            }
        }
    }

    private func report(_ result: Result<Void, DatabaseError>, _ accounts: Set<String>) {
        let names: String = accounts.sorted().prefix(10).joined(separator: ", ")
        switch result {
        case .success:
            environment.log.notice(
                "a failed statement has changed accounts, which were replicated",
                ["accounts": names]
            )
        case .failure(let error):
            environment.log.warning(
                "a failed statement has changed accounts, which could not be replicated",
                ["accounts": names, "why": "\(error)"]
            )
        }
    }
}
