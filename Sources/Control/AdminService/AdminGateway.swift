package import AdminAPI
package import Authentication
package import ClusterModel
package import EventLoop
package import NodeCore
package import NodeLogging

/// The client that sent a command.
package struct AdminSender: Sendable {
    /// The client's connection number, which `AdminHandler.cancel(client:)` uses to find the command.
    package let number: UInt64
    package let auditName: String

    package init(number: UInt64, auditName: String) {
        self.number = number
        self.auditName = auditName
    }
}

/// Runs admin commands on the node's main event loop. The caller must have checked the client's privileges.
@LoopActor package protocol AdminHandler: AnyObject, Sendable {
    typealias Done = @LoopActor @Sendable (Result<AdminResult, ReplyError>) -> Void

    func perform(_ command: AdminCommand, for sender: AdminSender, done: @escaping Done)
    /// Cancels the `.verify` run that a disconnected client had started.
    func cancel(client: UInt64)
}

extension AdminHandler {
    package func cancel(client: UInt64) {}
}

/// The entry point for admin commands of every protocol: checks privileges, calls the node, and writes the audit log.
package struct AdminGateway {
    private let node: NodeView
    private let handler: any AdminHandler
    private let log: NodeLog

    package init(_ node: NodeView, _ handler: any AdminHandler, log: NodeLog) {
        self.node = node
        self.handler = handler
        self.log = log
    }

    /// - Parameter authorized: called after the privilege check has passed, before the command runs.
    package func perform(
        _ command: AdminCommand,
        for client: ClientIdentity,
        authorized: @escaping () -> Void = {},
        done: @escaping (Result<AdminResult, ReplyError>) -> Void
    ) {
        var prepared = command
        if case .redeemToken(var request) = command {
            request.certificateHash = client.serverCertificateHash
            prepared = .redeemToken(request)
        }
        if command.requiresDatabase, let refusal = node.facts.dataRefusal { return done(.failure(refusal)) }
        let isVerification = if case .verify = command { true } else { false }
        if isVerification, let error = node.facts.notReadyError { return done(.failure(error)) }
        authorize(command, client) { refusal in
            // Audit refusals now. Also audit a verification now, at its start, because it may run for hours.
            if refusal != nil || isVerification, let text = command.auditText {
                audit(text, by: client, error: refusal, isUnprivileged: true)
            }
            if let refusal { return done(.failure(refusal)) }
            authorized()
            node.callOnNodeLoop {
                [handler, prepared, sender = AdminSender(number: client.clientNumber, auditName: client.auditName)] in
                handler.perform(prepared, for: sender, done: $0)
            } done: { (result: Result<AdminResult, ReplyError>) in
                let error: ReplyError? = if case .failure(let error) = result { error } else { nil }
                if !isVerification, let text = command.auditText {
                    audit(text, by: client, error: error, isUnprivileged: error != nil && !client.maySendRequests)
                }
                done(result)
            }
        }
    }

    package func cancel(for client: ClientIdentity) {
        LoopActor.post { [handler, number = client.clientNumber] in handler.cancel(client: number) }
    }

    /// - Parameter isUnprivileged: whether a client without privileges could cause this audit entry. Such entries are
    ///   rate-limited.
    package func audit(_ command: String, by client: ClientIdentity, error: ReplyError?, isUnprivileged: Bool = false) {
        log.logAndAudit(
            "an operator's command",
            ["command": command, "by": client.auditName, "answer": error?.messageText ?? "ok"],
            isUnprivileged: isUnprivileged
        )
    }

    private func authorize(_ command: AdminCommand, _ client: ClientIdentity, done: @escaping (ReplyError?) -> Void) {
        if let request = command.request { return authorize(request, client, done: done) }
        switch command {
        case .status, .nodes, .overview, .redeemToken: done(nil)
        // A token yields the cluster's secret, which gives more than any account has.
        case .createToken where !client.isOperator:
            let advice =
                """
                connect through the node's data directory, with the cluster's secret, or with a certificate of \
                tls.operators
                """
            done(ReplyError(.adminRefused, "an account may not create join tokens: \(advice)"))
        // The command shows what listens in the node's network.
        case .reach, .relayed(_, .reach):
            done(
                client.isOperator
                    ? nil
                    : ReplyError(
                        .adminRefused,
                        "an account may not run .reach: connect through the node's data directory"
                    )
            )
        case .acknowledge, .history, .inspect, .createToken, .createGatewayToken, .listTokens, .revokeToken,
            .revokeGatewayKey, .control, .released, .relayed, .events, .digests, .sessions, .settings, .remove,
            .setVote, .rebuild, .promote, .promoteAfterSiteLoss, .switchover, .pause, .resume, .reload, .restart,
            .shutdown:
            Privilege.operateCluster.check(client, done: done)
        case .verify(let scope): Privilege.read(scope).check(client, done: done)
        }
    }

    private func authorize(_ request: AdminRequest, _ client: ClientIdentity, done: @escaping (ReplyError?) -> Void) {
        switch request {
        case .features: done(nil)
        case .config(.get), .config(.variable), .config(.history), .rotate(.certificate, _), .alarms(.describe(nil)),
            .alarms(.dismissGateways):
            Privilege.operateCluster.check(client, done: done)
        case .rotate:
            let advice: String =
                """
                connect through the node's data directory, with the cluster's secret, or with a certificate of \
                tls.operators
                """
            done(
                client.isOperator
                    ? nil : ReplyError(.adminRefused, "an account may not change the cluster's secret: \(advice)")
            )
        // An import creates accounts with any privileges, and a restored table can have any table's rows. The
        // configuration decides about encryption, and about where all data is copied to.
        case .importing(.start), .importing(.allow), .backup(.restoreTable), .config, .alarms:
            Privilege.operateCluster.check(client) { refusal in
                if let refusal { done(refusal) } else { Privilege.importAccounts.check(client, done: done) }
            }
        case .importing, .backup, .upgradeState, .seriesCheck, .sessions, .activity:
            Privilege.operateCluster.check(client, done: done)
        }
    }
}
