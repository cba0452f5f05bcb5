import ClusterModel
import EventLoop
import MariaDBConnector
import NodeCore
import TextProtocol

/// KILL: ends connections or statements of this node's own database, whatever the node's role.
extension ClientSession {
    /// Runs beside the connections that clients share: those may all be in use, and that is when it is needed. The server decides whose may be ended.
    ///
    /// `target`: what stands behind KILL. It is always soft: a hard one lets a commit through that waits for other nodes' copies.
    func kill(_ target: ArraySlice<UInt8>) {
        let aim = KillTarget(target)
        if let aim, endsItself(by: aim) { return answer(.killed) }
        if let session = aim.flatMap({ SessionKill($0, by: isOperator ? nil : local.account?.user) }) { return kill(session) }
        let sql = "KILL SOFT \(String(decoding: target, as: UTF8.self))"
        // Who can open the database's own socket may end anybody's.
        if isOperator {
            return service.lookups.query(sql) { [weak self] result in
                if case .failure(let error) = result { self?.killed(.success(error)) } else { self?.killed(.success(nil)) }
            }
        }
        let account = local.account
        service.ask {
            $0.logins.ask(sql, as: account, done: $1)
        } done: { [weak self] in
            self?.killed($0)
        }
    }

    /// By the number that its driver was given, or the one that the database showed for it last.
    private func endsItself(by target: KillTarget) -> Bool {
        guard local.keepsConnection, !target.isQuery else { return false }
        return target.number == UInt(service.connectionID(of: self)) || target.number == (local.pinned?.connectionID ?? local.recent)
    }

    func killed(_ result: Result<DatabaseError?, PoolError>) {
        guard isConnected else { return }
        switch result {
        case .success(nil):
            var end = ResultEnd()
            end.position = service.applied.value
            replies.ended(end)
            finishRequest()
        case .success(let error?): answer(error.reply)
        case .failure(let error): answer(PoolWords.reply(error))
        }
    }
}

extension ReplyError {
    /// ER_CONNECTION_KILLED, as the server has it; the front end then closes.
    fileprivate static let killed = ReplyError(number: 1927, state: "70100", message: Array("Connection was killed".utf8))
    /// ER_QUERY_INTERRUPTED
    static let interrupted = ReplyError(number: 1317, state: "70100", message: Array("Query execution was interrupted".utf8))
}

extension ClientService {
    package func perform(_ kill: SessionKill) -> SessionKill.Outcome {
        guard let session = sessions.values.first(where: { connectionID(of: $0) == kill.number }) else { return .unknown }
        if let user = kill.user, !(session.local.account?.user.utf8.elementsEqual(user.utf8) ?? false) { return .foreign }
        if kill.isQuery { session.endStatement() } else { session.client?.close() }
        return .done
    }
}

extension ClientSession {
    /// Ends the statement at hand. One that waits for a connection of the pool is answered as when its time for that is over.
    package func endStatement() {
        noteKill()
        if let running = local.running {
            service.lookups.query("KILL SOFT QUERY \(running.connectionID)") { _ in }
        } else if let ticket = local.ticket {
            service.pool.waitedTooLong(ticket)
        } else if !isReplica, let wait = appliedWait.take() {
            service.applied.cancel(wait)
            answer(.interrupted)
        } else {
            forwarded?.endStatement()
        }
    }

    func kill(_ kill: SessionKill, isOnRecord: Bool = false) {
        service.ask {
            $0.perform(kill, done: $1)
        } done: { [weak self] (outcome: SessionKill.Outcome) in
            guard let self, self.isConnected else { return }
            switch outcome {
            case .done:
                if isOnRecord { self.noteOperator("kill \(kill.number)\(kill.isQuery ? " query" : "")", nil, isAnybodys: kill.user != nil) }
                self.killed(.success(nil))
            case .unknown:
                self.answer(ReplyError(number: 1094, state: "HY000", message: Array("Unknown thread id: \(kill.number)".utf8)))
            case .unanswered:
                self.answer(ReplyError(.notReady, "node \(kill.node), which has session \(kill.number), does not answer: the session may go on"))
            case .foreign:
                self.ifConnectionAdministrator { [weak self] error in
                    if let error { return self?.answer(error) ?? () }
                    var anybodys = kill
                    anybodys.user = nil
                    self?.kill(anybodys, isOnRecord: true)
                }
            }
        }
    }
}
