import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import NodeConfig
import NodeCore
import StatementGate
import TextProtocol

/// A driver's COMMIT that was on its way when the connection to the master broke: the transaction has an id, which tells what became of it.
extension ClientSession {
    private static let askAgainMs = 50

    func commitID(for what: Classification) -> CommitID {
        guard local.keepsConnection, id == nil, !form.isPreparation, what.transaction == .commit(chain: false), what.statementCount == 1 else {
            return .none
        }
        if let carried { return .present(carried) }
        return forwarded?.hasWrittenOpenly ?? false ? .new(.new(prefix: "commit")) : .none
    }

    /// Answers the COMMIT once it is known whether it took effect, by whoever is master then.
    /// - Parameter hadMore: the session held more there than the transaction, which its next statement is to miss.
    func findOut(_ id: TransactionID, hadMore: Bool, _ what: Classification) {
        let untilMs = EventLoop.nowMs() + service.settings.failover.clientWaitMs
        find(id) { [weak self] in self?.found($0, id, hadMore, what, untilMs: untilMs) }
    }

    private func found(_ outcome: Outcome?, _ id: TransactionID, _ hadMore: Bool, _ what: Classification, untilMs: Int) {
        guard isConnected else { return }
        switch outcome {
        case .committed(let gtid)?:
            forwarded?.misses(hadMore)
            answerDone(gtid)
        case .notCommitted?:
            forwarded?.misses(hadMore)
            var error = ReplyError(.connectionLost, "the master was lost before this was committed: the transaction is rolled back, begin it again")
            error.isRolledBack = true
            answer(error)
        case .open?, nil:
            guard EventLoop.nowMs() < untilMs, !service.isStopping else {
                noteForwardedLoss(.lost, under: what)
                return answer(Self.lostOnMaster)
            }
            service.loop.after(milliseconds: Self.askAgainMs) { [weak self] in
                self?.find(id) { [weak self] in self?.found($0, id, hadMore, what, untilMs: untilMs) }
            }
        }
    }

    /// A driver's ROLLBACK has done its work where the connection broke, and nothing else was lost.
    func isRolledBack(_ what: Classification) -> Bool {
        local.keepsConnection && what.transaction == .rollback(chain: false) && what.statementCount == 1 && lost == nil
    }

    func answerDone(_ gtid: GTID?) {
        var end = ResultEnd()
        end.status = forwarded?.isAutocommitOff ?? false ? [] : .autocommit
        end.position = gtid.map { Position($0) } ?? service.applied.value
        replies.ended(end)
        finishRequest()
    }

    /// Nil: nobody can tell now.
    private func find(_ id: TransactionID, _ done: @escaping (Outcome?) -> Void) {
        guard service.role == .slave else { return service.tellOutcome(of: id) { done(try? $0.get()) } }
        // What is applied here is committed, and the session's next read sees it.
        service.find(id) { [weak self] result in
            guard let self, self.isConnected else { return }
            if case .success(.committed(let gtid)?) = result { return done(.committed(gtid)) }
            self.forwardedSession().ask(.command(".outcome \(id)", for: .question), account: self.local.account) { outcome in
                guard case .replied(let end) = outcome, end.fields.contains(.text("outcome", "none")) else { return done(nil) }
                done(.notCommitted)
            }
        }
    }

    /// On the master, for a slave's node.
    func mark(_ id: TransactionID) {
        guard tellsHold, service.role == .master else { return answer(ReplyError(.notMaster, "this node is no master")) }
        local.mark(id) { [self] error in
            if let error { answer(error) } else { answer([]) }
        }
    }
}
