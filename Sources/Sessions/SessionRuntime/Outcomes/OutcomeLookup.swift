import ClusterModel
import MariaDBConnector
import NodeCore
import TextProtocol

/// What became of a transaction, as the database and the node know it.
extension ClientService {
    /// What this node's database has of it: nil where nothing.
    func find(_ id: TransactionID, _ done: @escaping (Result<Outcome?, ReplyError>) -> Void) {
        lookups.query(OutcomeTable.find(id)) { [self] result in
            switch result {
            case .success(let found):
                guard !found.rows.isEmpty else { return done(.success(nil)) }
                let gtid = found.first.flatMap { GTID($0) } ?? outcomes.gtid(of: id)
                done(.success(gtid.map(outcomes.isBeyondWatermark) ?? false ? .open : .committed(gtid)))
            case .failure(let error) where OutcomeTable.missing.contains(error.number): done(.success(nil))
            case .failure(let error): done(.failure(PoolWords.reply(.databaseDown(error))))
            }
        }
    }

    /// The master's answer.
    func tellOutcome(of id: TransactionID, _ done: @escaping (Result<Outcome, ReplyError>) -> Void) {
        if outcomes.isUndecided(id) { return done(.success(.open)) }
        guard let session = outcomes.lostSession(of: id) else { return look(id, done) }
        lookups.query("SELECT COUNT(*) AS n FROM information_schema.processlist WHERE id=\(session)") { [self] result in
            guard (try? result.get())?.first == "0" else { return done(.success(.open)) }
            outcomes.isNotLost(id)
            look(id, done)
        }
    }

    private func look(_ id: TransactionID, _ done: @escaping (Result<Outcome, ReplyError>) -> Void) {
        find(id) { [self] result in
            switch result {
            case .failure(let error): done(.failure(node.notReady ?? error))
            case .success(let found):
                // What a master's database has at its start counts once enough nodes have it, too.
                if let why = node.notReady { return done(found == nil ? .failure(why) : .success(.open)) }
                if let found { return done(.success(found)) }
                confirmNone(done)
            }
        }
    }

    private static let notConfirmed = ReplyError(
        .noQuorum, "it is not committed here, and too few nodes answered to confirm that this is the master still: its outcome is not known now")

    /// Another master may know more, where there can be one.
    private func confirmNone(_ done: @escaping (Result<Outcome, ReplyError>) -> Void) {
        guard commitsWait else { return done(.success(.notCommitted)) }
        ask {
            $0.confirmedPosition($1)
        } done: { (confirmed: Result<Position, ReplyError>) in
            done(confirmed.map { _ in .notCommitted }.mapError { $0.code == .node(.noQuorum) ? Self.notConfirmed : $0 })
        }
    }
}
