import ClusterModel
import MariaDBConnector
import NodeConfig
import NodeCore
import Telemetry
import TextProtocol

/// Requests that are no statements: what is asked of the node itself.
extension ClientSession {
    func perform(_ command: Command) {
        switch command {
        case .ping: return answer(.pong(node: service.node.id, role: service.node.roleWord))
        case .help: return answerTable(["command", "what"], CommandHelp.all.map { [$0.usage, $0.what] })
        case .quit:
            answer(.bye)
            client?.closeWhenSent()
            return
        case .auth(let user, let password): return authenticate(user, password)
        case .forwarded, .link, .peer: return client?.perform(command) ?? ()
        case .role, .status, .nodes, .format, .wait, .reset, .remove, .rebuild, .promote, .switchover, .shutdown, .events, .whoami, .consistency,
            .maxStaleness, .verify, .id, .outcome, .restart, .reload, .pause, .digests, .sessions, .kill:
            break
        }
        guard isAllowed else { return answer(authRequired) }
        if command.isAboutData, let refusal = service.node.dataRefusal { return answer(refusal) }
        switch command {
        case .role: answer(.role(service.node.roleWord, node: service.node.id, epoch: service.node.epoch, master: service.node.masterAddress))
        case .status:
            service.ask {
                $1($0.statusRows())
            } done: { [self] in
                answerTable(["name", "value"], $0)
            }
        case .nodes:
            service.ask {
                $1($0.nodes())
            } done: { [self] in
                answerTable(NodesTable.columns, NodesTable.rows($0) + service.common.replicas.rows)
            }
        case .format: client?.perform(command)
        case .wait(let position, let milliseconds): wait(for: position, milliseconds)
        case .remove(let id): remove(id)
        case .rebuild: rebuild()
        case .promote(let force): promote(force: force)
        case .switchover(let id): switchOver(to: id)
        case .shutdown: shutDown()
        case .restart: operate("restart") { $1($0.restart()) }
        case .reload: operate("reload") { $1($0.reloadSettings()) }
        case .pause(let isPaused): operate(isPaused ? "pause" : "resume") { $0.pause(isPaused, done: $1) }
        case .digests: tellOperator(DigestTable.columns) { $0.digests($1) }
        case .sessions: tellOperator(SessionRow.columns) { $0.sessions($1) }
        case .kill(let number, let isQuery): kill(SessionKill(number, isQuery: isQuery, by: isOperator ? nil : local.account?.user), isOnRecord: true)
        case .events: tellEvents()
        case .whoami: tellWho()
        case .id(let id):
            nextID = id
            answer([.text("id", id.description)])
        case .outcome(let id): outcome(id)
        case .consistency(let wanted):
            consistency = wanted
            answer([.text("consistency", wanted.rawValue)])
        case .maxStaleness(let milliseconds):
            maxStalenessMs = milliseconds.map { Int(clamping: $0) }
            answer([.text("max_staleness_ms", milliseconds.map { "\($0)" } ?? "off")])
        case .reset:
            local.reset()
            forwarded?.reset()
            lastWasForwarded = false
            beginWithServerAutocommit()
            (consistency, maxStalenessMs, confirmation) = (.session, nil, nil)
            forgetIDs()
            lost = nil
            answer([])
        case .verify(let scope): verify(scope)
        case .ping, .help, .quit, .auth, .forwarded, .link, .peer: preconditionFailure("answered above")
        }
    }
}
