import AdminAPI
import AdminService
import Authentication
import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeCore
import SessionMachine
import TextProtocol

/// Answers a session's dot commands. Admin commands go to `AdminGateway`; the others concern the session itself.
struct SessionCommands {
    private static let waitMsDefault: UInt64 = 60_000
    private static let waitMsMax: UInt64 = 86_400_000

    let scope: SessionScope
    let statementDriver: StatementDriver
    let session: ClientSession

    private var environment: SessionEnvironment { scope.environment }
    private var identity: ClientIdentity { scope.identity }

    func perform(_ command: Command) {
        guard identity.maySendRequests || command.isAllowedBeforeLogin else { return session.answer(.authRequired) }
        if command.needsDataNode, let refusal = environment.node.dataRefusal { return session.answer(refusal) }
        guard !environment.conditions.isGateway || command.isAllowedOnGateway else {
            return session.answer(ReplyError(.adminRefused, "a gateway does not run this command; send it to a node"))
        }
        switch command {
        case .admin(let command): environment.admin.perform(command, for: identity, done: answer)
        case .forwarded, .gatewaySession, .gatewayLink, .link, .peer, .format: session.client?.perform(command)
        case .ping: session.answer(.pong(node: environment.node.id, role: environment.node.reportedRole.rawValue))
        case .role:
            let node = environment.node
            session.answer(
                .role(node.reportedRole.rawValue, node: node.id, epoch: node.epoch, master: node.masterAddress)
            )
        case .help:
            answer(.success(.table(AdminTable(["command", "what"], CommandHelp.all.map { [$0.usage, $0.summary] }))))
        case .quit:
            session.answer(.bye)
            session.client?.closeWhenSent()
        case .auth(let user, let password): logIn(user, password)
        case .whoami: answerWhoami()
        case .wait(let position, let milliseconds):
            wait(for: position, Int(min(milliseconds ?? Self.waitMsDefault, Self.waitMsMax)))
        case .kill(let number, let isQuery):
            SessionKiller(scope: scope).kill(session: number, isQuery: isQuery, done: statementDriver.replyToKill)
        case .outcome(let id): findOutcome(of: id)
        case .id(let id):
            scope.state.nextTransactionNamed(id)
            session.answer([.text("id", id.description)])
        case .consistency(let level):
            scope.machine.consistencyChosen(level)
            session.answer([.text("consistency", level.rawValue)])
        case .maxStaleness(let milliseconds):
            scope.machine.maxStalenessChosen(milliseconds: milliseconds.map { Int(clamping: $0) })
            session.answer([.text("max_staleness_ms", milliseconds.map { "\($0)" } ?? "off")])
        case .reset:
            session.reset()
            session.answer([])
        }
    }

    private func answer(_ result: Result<AdminResult, ReplyError>) {
        switch result.map(\.presentation) {
        case .failure(let error): session.answer(error)
        case .success(.fields(let fields)): session.answer(fields)
        case .success(.table(let table)):
            scope.replies.writeTable(table.columns, table.rows, position: table.position)
            session.requestAnswered()
        }
    }

    private func logIn(_ user: [UInt8], _ password: [UInt8]) {
        guard environment.settings.authentication == .accounts else {
            return session.answer(
                ReplyError(.auth, "this node asks for no user and password (authentication is \"none\")")
            )
        }
        guard !identity.isLoginOverdue else { return session.disconnect(with: .loginTimedOut) }
        session.logOut()
        identity.logIn(user: user, password: password) {
            session.answer($0, or: [.text("user", String(decoding: user, as: UTF8.self))])
        }
    }

    private func answerWhoami() {
        let method =
            switch identity.authMethod {
            case .account: identity.account == nil ? "nothing" : "password"
            case .dataDirectory: "folder"
            case .clusterSecret: "secret"
            case .certificate: "certificate"
            }
        Privilege.operateCluster.check(identity) { refusal in
            session.answer([
                .text("user", identity.account?.user ?? "-"), .text("from", identity.remoteAddress ?? "local"),
                .text("by", method), .text("tls", identity.negotiatedTLS?.version ?? "off"),
                .text("operator", refusal == nil ? "yes" : "no"),
            ])
        }
    }

    private func wait(for position: Position, _ milliseconds: Int) {
        statementDriver.wait(for: position, milliseconds: milliseconds) { isReached in
            guard isReached else {
                let message =
                    """
                    this node has applied \(environment.appliedPosition.value), not yet \(position), after \
                    \(milliseconds) ms; see .status
                    """
                return session.answer(ReplyError(.waitTimeout, message))
            }
            environment.callDelegate {
                $1($0.wasRolledBack(position))
            } done: { wasRolledBack in
                let message =
                    """
                    there is another transaction in the place of \(position): that one was rolled back when the master \
                    changed
                    """
                session.answer(
                    wasRolledBack ? ReplyError(.waitTimeout, message) : nil,
                    or: [.text("gtid", environment.appliedPosition.value.description)]
                )
            }
        }
    }

    private func findOutcome(of id: TransactionID) {
        let lookup = OutcomeLookup(environment)
        guard environment.role == .slave else {
            // A replay follows if the session's commit was lost.
            scope.isReplaying = scope.state.isForwarded
            return (scope.gateway == nil ? lookup.findOnMaster : lookup.findForGateway)(id) { result in
                do throws(ReplyError) { session.answer(try result.get().replyFields) } catch { session.answer(error) }
            }
        }
        lookup.findLocally(id) { result in
            guard identity.isConnected else { return }
            // A transaction that is applied here is committed. Only the master knows about any other.
            if case .success(let outcome?) = result { return session.answer(outcome.replyFields) }
            // Two nodes that each take the other for the master would ask each other forever.
            guard scope.state.isForwarded else { return statementDriver.askMasterForOutcome(of: id) }
            session.answer(
                ReplyError(.notMaster, "only the master knows; it is at \(environment.node.masterDescription)")
            )
        }
    }
}

extension Command {
    fileprivate var isAllowedBeforeLogin: Bool {
        switch self {
        case .ping, .help, .quit, .auth, .forwarded, .gatewaySession, .gatewayLink, .link, .peer, .admin(.redeemToken):
            true
        case .admin, .role, .format, .wait, .reset, .consistency, .maxStaleness, .kill, .whoami, .id, .outcome: false
        }
    }

    fileprivate var isAllowedOnGateway: Bool {
        switch self {
        case .ping, .quit, .reset, .format, .consistency, .id, .outcome, .admin(.status): true
        default: false
        }
    }

    /// Whether a witness or a removed node refuses the command. `AdminGateway` checks the admin commands.
    fileprivate var needsDataNode: Bool {
        switch self {
        case .wait, .id, .outcome, .kill: true
        case .admin, .ping, .role, .format, .reset, .auth, .consistency, .maxStaleness, .whoami, .help, .quit, .link,
            .peer, .forwarded, .gatewayLink, .gatewaySession:
            false
        }
    }
}
