import Authentication
package import ClusterModel
import EventLoop
import MySQLProtocol
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import SessionMachine

/// On a gateway: has the master check a client's login. The login waits through an election, as a statement does.
struct MasterLogin {
    /// The value is the proof of the gateway's certificate, if there is one.
    typealias Completion = (Result<String?, ReplyError>) -> Void

    private static let retryDelayMs: Int = 20
    private static let localOnlyError: ReplyError = ReplyError(
        .auth,
        """
        the cluster asks for no password (authentication is \"none\"), so this gateway serves only clients of its own \
        machine
        """
    )

    let scope: SessionScope
    let executor: ForwardingExecutor
    let login: GatewayLogin
    let database: [UInt8]?

    private var environment: SessionEnvironment { scope.environment }

    func run(done: @escaping Completion) {
        let former: GatewayLogin? = scope.gatewayLogin
        scope.gatewayLogin = login
        scope.identity.loginAtMasterBegan()
        attempt(untilMs: EventLoop.nowMs() + environment.conditions.masterWaitMs) { result in
            if case .failure(let error) = result {
                // The master's message has the address that it has taken for the client's.
                environment.log.warning("a login has failed", ["why": error.messageText])
                scope.gatewayLogin = former
                scope.identity.loginAtMasterFailed()
            }
            done(result)
        }
    }

    private func attempt(untilMs deadlineMs: Int, _ done: @escaping Completion) {
        executor.logIn(login.request.options, database: database) { outcome in
            switch outcome {
            case .succeeded(_, let fields): done(accept(fields))
            case .rejected(let error): done(.failure(error))
            case .masterUnreachable(let reason):
                let node: NodeConditions = environment.conditions
                // A client answers only one round of challenges.
                guard EventLoop.nowMs() < deadlineMs, node.hasEverBeenReady, !node.isStopping,
                    !login.hasChallengedClient
                else {
                    return done(.failure(.noMasterForLogin(reason)))
                }
                environment.loop.after(milliseconds: Self.retryDelayMs) {
                    if scope.identity.isConnected { attempt(untilMs: deadlineMs, done) }
                }
            case .failed, .stateLost, .connectionLost, .commitInDoubt:
                done(.failure(.noMasterForLogin("the connection to it ended")))
            }
        }
    }

    private func accept(_ fields: [ReplyField]) -> Result<String?, ReplyError> {
        var reply: [String: String] = [:]
        for case .text(let name, let value) in fields { reply[name] = value }
        guard reply["user"] != nil || scope.identity.remoteAddress == nil else { return .failure(Self.localOnlyError) }
        login.accepted(reply)
        if let database { scope.localState.databaseChanged(to: database) }
        scope.identity.loginAtMasterSucceeded(user: reply["user"])
        return .success(reply["proof"])
    }
}

extension ReplyError {
    package static func noMasterForLogin(_ reason: String) -> ReplyError {
        ReplyError(.masterUnreachable, "the master can't be reached (\(reason))")
    }
}
