import AdminService
import Authentication
import ClusterModel
import MariaDBConnector
import PeerProtocol
import SessionMachine
import StatementGate

/// Carries out KILL and `.kill`. It uses no connection of the client pool, because all of those may be busy when a kill
/// is needed.
struct SessionKiller {
    typealias Completion = (ReplyError?) -> Void

    /// ER_NO_SUCH_THREAD
    private static let unknownThreadNumber: UInt32 = 1094

    let scope: SessionScope

    private var environment: SessionEnvironment { scope.environment }
    private var identity: ClientIdentity { scope.identity }

    /// The database evaluates a KILL's argument, but does not know the IDs of sessions. Returns the target if its error
    /// names such an ID.
    static func target(of kind: Classification, refusedWith error: DatabaseError) -> [UInt8]? {
        let kills: SessionFacts = kind.sessionFacts.intersection([.killsConnection, .killsQuery])
        let isOneStatement: Bool = !kind.hasCompoundStatement && (kind.isKill || kind.dynamicStatement != nil)
        guard error.number == unknownThreadNumber, isOneStatement, kills == .killsConnection || kills == .killsQuery
        else { return nil }
        guard let id = error.messageText.firstMatch(of: #/\d+/#).flatMap({ UInt32($0.output) }), SessionID(id) != nil
        else { return nil }
        return Array("\(kills == .killsQuery ? "QUERY " : "")\(id)".utf8)
    }

    /// - Parameters:
    ///   - target: the text after KILL.
    ///   - own: the ID of the session's database connection.
    func kill(_ target: [UInt8], own: UInt?, done: @escaping Completion) {
        let text = String(decoding: target, as: UTF8.self)
        let tokens = text.lowercased().split { $0.isWhitespace }
        // KILL QUERY ID names a statement instead of a connection.
        if let number = tokens.last.flatMap({ UInt($0) }), !tokens.contains("id") {
            let isQuery = tokens.contains("query")
            if scope.state.isDriverClient, !isQuery,
                number == own || number == UInt((scope.clientSessionID ?? scope.id).rawValue)
            {
                // ER_CONNECTION_KILLED, after which the front end closes.
                return done(ReplyError(number: 1927, state: "70100", message: Array("Connection was killed".utf8)))
            }
            if let id = UInt32(exactly: number), SessionID(id) != nil {
                return perform(makeKillRequest(id, isQuery), isAudited: false, done)
            }
        }
        // The kill is always SOFT, because a hard kill would make a waiting commit complete without its quorum.
        let sql = "KILL SOFT \(text)"
        guard scope.isOperator else {
            return environment.authenticator.query(sql, as: identity.account) { result in
                do throws(PoolError) { done(try result.get()?.reply) } catch { done(error.reply) }
            }
        }
        environment.administratorConnection.query(sql) {
            if case .failure(let error) = $0 { done(error.reply) } else { done(nil) }
        }
    }

    func kill(session id: UInt32, isQuery: Bool, done: @escaping Completion) {
        perform(makeKillRequest(id, isQuery), isAudited: true, done)
    }

    private func makeKillRequest(_ id: UInt32, _ isQuery: Bool) -> SessionKill {
        SessionKill(id, isQuery: isQuery, by: scope.isOperator ? nil : identity.account?.user)
    }

    private func perform(_ kill: SessionKill, isAudited: Bool, _ done: @escaping Completion) {
        environment.callDelegate {
            $0.perform(kill, done: $1)
        } done: { (outcome: SessionKill.Outcome) in
            guard identity.isConnected else { return }
            switch outcome {
            case .done:
                let command = "kill \(kill.targetConnectionID)\(kill.killsQueryOnly ? " query" : "")"
                if isAudited {
                    environment.admin.audit(
                        command,
                        by: identity,
                        error: nil,
                        isUnprivileged: kill.restrictedToUser != nil
                    )
                }
                done(nil)
            case .unknown:
                done(
                    ReplyError(
                        number: 1094,
                        state: "HY000",
                        message: Array("Unknown thread id: \(kill.targetConnectionID)".utf8)
                    )
                )
            case .unanswered:
                let holder: String = kill.targetGatewaySlot == nil ? "node \(kill.targetNodeID)" : "the gateway"
                done(
                    ReplyError(
                        .notReady,
                        """
                        \(holder), which has session \(kill.targetConnectionID), does not answer: the session may go on
                        """
                    )
                )
            case .foreign:
                Privilege.killOtherSessions.check(identity) { refusal in
                    if refusal?.code == .database(1227), !isAudited {
                        // ER_KILL_DENIED_ERROR, as for the server's own KILL.
                        done(
                            ReplyError(
                                number: 1095,
                                state: "HY000",
                                message: Array("You are not owner of thread \(kill.targetConnectionID)".utf8)
                            )
                        )
                    } else if let refusal {
                        done(refusal)
                    } else {
                        perform(
                            SessionKill(kill.targetConnectionID, isQuery: kill.killsQueryOnly, by: nil),
                            isAudited: true,
                            done
                        )
                    }
                }
            }
        }
    }
}
