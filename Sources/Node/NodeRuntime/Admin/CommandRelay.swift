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

    func send(_ command: AdminCommand, to id: NodeID, for sender: AdminSender, done: @escaping AdminHandler.Done) {
        if id == context.id { return run(command, for: sender, done: done) }
        guard let member = context.membership.configuration.member(id), let line = command.relayableLine else {
            return done(.failure(ReplyError(.unknownNode, "the cluster has no node \(id); .nodes lists its nodes")))
        }
        let address = elections.address(of: member)
        let timeoutMs = command.mayTakeLong ? Self.timeoutMs : Self.queryTimeoutMs
        PeerClient(context, id, address.description).sendRequestAndClose(.admin(line: line, operatorName: sender.auditName), milliseconds: timeoutMs)
        {
            let message = "node \(id) at \(address) did not answer: it is down, or its release takes no relayed commands; send the command to it"
            done($0.flatMap(RelayedResult.result) ?? .failure(ReplyError(.notReady, message)))
        }
    }

    /// Runs a command for another member, which has checked the operator's privileges.
    func serve(_ line: String, of operatorName: String, done: @escaping @LoopActor @Sendable ([[String?]]) -> Void) {
        guard let command = AdminCommand(relayableLine: line) else {
            return done(RelayedResult.rows(of: .failure(ReplyError(.unknownCommand, "node \(context.id) does not know that command"))))
        }
        run(command, for: AdminSender(number: 0, auditName: operatorName)) { [log = context.log] result in
            if let text = command.auditText {
                let answer = if case .failure(let error) = result { error.messageText } else { "ok" }
                log.logAndAudit("an operator's command", ["command": text, "by": operatorName, "answer": answer])
            }
            done(RelayedResult.rows(of: result))
        }
    }

    private func run(_ command: AdminCommand, for sender: AdminSender, done: @escaping AdminHandler.Done) {
        if command.requiresDatabase, context.isWitness || context.directory.state.isRemoved {
            return done(.failure(ReplyError(.badRequest, "node \(context.id) serves no data, which this command needs; send it to another node")))
        }
        handler.perform(command, for: sender, done: done)
    }
}
