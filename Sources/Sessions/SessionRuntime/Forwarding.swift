package import ClusterModel
import Consensus
import EventLoop
import MariaDBConnector
import NodeCore
import NodeStorage
import StatementGate
import Telemetry
package import TextProtocol

/// What a slave's session forwards to the master, and what becomes of it.
extension ClientSession {
    func forward(_ sql: [UInt8], _ what: Classification) {
        (lastWasForwarded, replies.run.isForwarded) = (true, true)
        let form = form
        let statement = ForwardedStatement(
            sql: sql, form: form, id: id, consistency: consistency, commit: commitID(for: what),
            isRepeatable: form.isPreparation || what.isPlainRead || opensAnew(what))
        forwardedSession().run(statement, of: local) { [weak self] outcome in
            guard let self else { return }
            self.forwarded(outcome, what)
            switch outcome {
            case .replied(let reply):
                if reply.error == nil, !form.isPreparation { self.forwarded?.ran(sql, what) }
                // Functions and views read it here.
                if reply.insertID != 0 { self.local.lastInsertID = reply.insertID }
                self.noteForwardedLoss(outcome, under: what)
                self.finishRequest()
            case .refused(let error):
                self.noteForwardedLoss(outcome, under: what)
                self.answer(error)
            case .unreachable(let why):
                if self.attemptAgain(sql) { return }
                self.noteForwardedLoss(outcome, under: what)
                self.answer(
                    ReplyError(.masterUnreachable, "the master can't be reached (\(why)), so this was not run\(self.service.node.readsWords)"))
            case .lost:
                self.noteForwardedLoss(outcome, under: what)
                if self.isRolledBack(what) { self.answerDone(nil) } else { self.answer(Self.lostOnMaster) }
            case .commitLost(let id, let hadMore): self.findOut(id, hadMore: hadMore, what)
            case .stateLost:
                self.noteForwardedLoss(outcome, under: what)
                if self.isRolledBack(what) { self.answerDone(nil) } else { self.answer(Self.stateLost) }
            }
        }
    }

    /// BEGIN where nothing is open that it would commit.
    private func opensAnew(_ what: Classification) -> Bool {
        what.begins && what.statementCount == 1 && !(forwarded?.hold.contains(.transaction) ?? false)
    }

    static let lostOnMaster = ReplyError(
        .connectionLost,
        "the connection to the master broke and what the session held there is gone: whether this took effect is not known; look before you send it again"
    )

    func forwardedSession() -> ForwardedSession {
        let session = forwarded ?? ForwardedSession(service, replies)
        forwarded = session
        return session
    }
}

/// On the master: a session that a slave forwards.
extension ClientSession {
    /// Of what nodes say to each other about it.
    package static let forwardingVersion = ForwardedReply.version

    /// Another node passes its client's session on over this connection from now on. Gives what that is told first.
    package func isForwarded(by slave: NodeID) throws(ReplyError) -> [ReplyField] {
        // Whoever forwards goes to the master itself.
        guard service.role == .master else { throw ReplyError(.notMaster, "this is no master; the master is at \(service.masterWords)") }
        guard !service.node.removed.contains(slave) else {
            throw ReplyError(.removed, "node \(slave) was removed from the cluster; to join again it needs an empty data folder")
        }
        self.slave = slave
        return [.text("folder", ForwardedProgress.mark(of: service.node.uuid))]
    }
}

extension ClientService {
    /// Nothing is heard of a slave. It may be frozen, or its machine gone, and its connections would stay, with all that its clients have locked here.
    package func slaveFellSilent(_ id: NodeID) {
        for session in Array(sessions.values) where session.slave == id { session.client?.close() }
    }
}
