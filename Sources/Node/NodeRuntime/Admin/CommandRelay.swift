import AdminAPI
import AdminService
import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
import TextProtocol

/// Passes operators' commands between members, so that an operator needs access to only one node.
@LoopActor struct CommandRelay {
    /// A promotion may wait a minute for its takeover.
    private static let timeoutMs: Int = 90_000
    private static let queryTimeoutMs: Int = 5000

    let context: NodeContext
    let elections: ElectionDriver
    let handler: any AdminHandler

    func send(
        _ command: AdminCommand,
        to id: NodeID,
        for sender: AdminSender,
        withinMs: Int? = nil,
        done: @escaping AdminHandler.Done
    ) {
        if id == context.id { return run(command, for: sender, done: done) }
        guard let member = context.membership.memberSet.member(id), let line = command.relayableLine else {
            return done(.failure(ReplyError(.unknownNode, "the cluster has no node \(id); .nodes lists its nodes")))
        }
        let address = elections.address(of: member)
        let timeoutMs = withinMs ?? (command.mayTakeLong ? Self.timeoutMs : Self.queryTimeoutMs)
        let request: PeerRequest =
            if case .control(let request) = command { .admin(request, operatorName: sender.auditName) } else {
                .command(line: line, operatorName: sender.auditName)
            }
        PeerClient(context, id, address.description).sendRequestAndClose(request, milliseconds: timeoutMs) { reply in
            switch reply {
            case .command(let presentation)?: done(.success(.presented(presentation)))
            case .admin(let reply)?: done(.success(.control(reply)))
            case .refused(let code, let message)?:
                done(.failure(ReplyError(ProtocolErrorCode(rawValue: code) ?? .notReady, message)))
            default:
                done(
                    .failure(
                        ReplyError(
                            .notReady,
                            "node \(id) at \(address) did not answer: it is down, or its release lacks this command"
                        )
                    )
                )
            }
        }
    }

    /// Runs a command for another member, which has checked the operator's privileges.
    func serve(
        _ command: AdminCommand?,
        of operatorName: String,
        done: @escaping @LoopActor @Sendable (PeerReply) -> Void
    ) {
        guard let command else {
            return done(
                .refused(
                    code: ProtocolErrorCode.unknownCommand.rawValue,
                    message: "node \(context.id) does not know that command"
                )
            )
        }
        run(command, for: AdminSender(number: 0, auditName: operatorName)) { [log = context.log] result in
            if let text = command.auditText {
                let answer = if case .failure(let error) = result { error.messageText } else { "ok" }
                log.logAndAudit("an operator's command", ["command": text, "by": operatorName, "answer": answer])
            }
            switch result {
            case .success(.control(let reply)): done(.admin(reply))
            case .success(let result): done(.command(result.presentation))
            case .failure(let error):
                let code: ProtocolErrorCode = if case .node(let code) = error.code { code } else { .notReady }
                done(.refused(code: code.rawValue, message: error.messageText))
            }
        }
    }

    private func run(_ command: AdminCommand, for sender: AdminSender, done: @escaping AdminHandler.Done) {
        if command.requiresDatabase, context.isWitness || context.directory.state.isRemoved {
            return done(
                .failure(
                    ReplyError(
                        .badRequest,
                        "node \(context.id) serves no data, which this command needs; send it to another node"
                    )
                )
            )
        }
        handler.perform(command, for: sender, done: done)
    }
}
