import ClusterModel
import EventLoop
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging
import TextProtocol

/// Commands that change the cluster, or tell what operators alone are to know. Who says one, and what came of it, is on record.
extension ClientSession {
    func remove(_ id: NodeID) { operate("remove \(id)") { $0.remove(id, $1) } }

    func rebuild() {
        operate("rebuild") { host, done in done(Result { () throws(ReplyError) in try host.rebuild() }) }
    }

    func promote(force: Bool) { operate(force ? "promote force" : "promote") { $0.promote(force: force, done: $1) } }

    func switchOver(to id: NodeID?) { operate("switchover\(id.map { " \($0)" } ?? "")") { $0.switchOver(to: id, done: $1) } }

    func shutDown() {
        operate("shutdown") { host, done in
            done(.success([.text("shutdown", "begun")]))
            host.shutDown()
        }
    }

    func operate(_ command: String, _ ask: @escaping @LoopActor @Sendable (any ClientHost, @escaping ClientHost.Done) -> Void) {
        ifAdministrator { [self] error in
            guard let error else { return service.ask(ask) { [self] in operated(command, $0) } }
            noteOperator(command, error, isAnybodys: true)
            answer(error)
        }
    }

    private func operated(_ command: String, _ result: Result<[ReplyField], ReplyError>) {
        switch result {
        case .success(let fields):
            noteOperator(command, nil)
            answer(fields)
        case .failure(let error):
            noteOperator(command, error)
            answer(error)
        }
    }

    /// - Parameter error: why it was refused, or failed.
    func noteOperator(_ command: String, _ error: ReplyError?, isAnybodys: Bool = false) {
        service.log.record("an operator's command", ["command": command, "by": who, "answer": error?.text ?? "ok"], isAnybodys: isAnybodys)
    }

    func tellEvents() {
        ifAdministrator { [self] error in
            if let error { return answer(error) }
            answerTable(["time", "event", "details"], AuditLog.node.last.map { [$0.time, $0.what, $0.details] })
        }
    }

    /// A table of all nodes, each row behind its node's number.
    func tellOperator(_ columns: [String], _ ask: @escaping @LoopActor @Sendable (any ClientHost, @escaping ClientHost.Rows) -> Void) {
        ifAdministrator { [self] error in
            if let error { return answer(error) }
            service.ask(ask) { [self] in answerTable(["node"] + columns, $0) }
        }
    }

    // MARK: Who it is

    /// Asked for no account, and may do everything.
    var isOperator: Bool {
        switch standing {
        case .client: false
        case .folder, .secret: true
        // The list may have changed since.
        case .certificate(let name): service.settings.tls.isOperator(name)
        }
    }

    /// In words, for the record.
    var who: String {
        let place = client?.agreement == nil ? "\(host)" : "\(host) by TLS"
        switch standing {
        case .folder: return "the node's own machine, by its data folder"
        case .secret: return "who knows the cluster's secret, from \(place)"
        case .certificate(let name): return "who has the certificate of \(name), from \(place)"
        case .client: return "\(local.account?.user ?? "somebody") from \(place)"
        }
    }

    func tellWho() {
        ifAdministrator { [self] error in
            answer([
                .text("user", local.account?.user ?? "-"), .text("from", remoteAddress ?? "local"),
                .text("by", standing.word(local.account != nil)),
                .text("tls", client?.agreement?.version ?? "off"), .text("operator", error == nil ? "yes" : "no"),
            ])
        }
    }
}
