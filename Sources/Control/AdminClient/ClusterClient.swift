package import AdminAPI
import ClusterModel
package import Console
import Glibc
import JSONCoding
import Maintenance
import SystemIO
package import Telemetry

/// Reaches a whole cluster through one of its nodes, which relays commands to the others. It reconnects if that node
/// restarts.
package final class ClusterClient {
    private static let pollMs: Int = 250
    /// This exceeds the time for which a node waits for a relayed command.
    private static let commandTimeoutMs: Int = 100_000

    private let access: NodeAccess
    private var connection: CommandConnection?

    package init(_ access: NodeAccess) { self.access = access }

    @discardableResult package func request(_ line: String, timeoutMs: Int = CommandConnection.defaultTimeoutMs)
        throws(CommandFailure)
        -> CommandConnection.Reply
    {
        do throws(CommandConnection.Failure) {
            // The node may have closed an idle connection. A command is never sent twice, so the check comes first.
            if (try? connection?.request(".ping")) == nil {
                connection = try CommandConnection.open(access)
            }
            guard let connection else { throw .unreachable("there is no connection") }
            return try connection.request(line, timeoutMs: timeoutMs)
        } catch {
            if case .unreachable = error { connection = nil }
            var failure: CommandFailure = failure(error)
            if case .refused(let code, _) = error { failure.refusal = code }
            throw failure
        }
    }

    private func failure(_ error: CommandConnection.Failure) -> CommandFailure {
        switch error {
        case .unreachable(let reason):
            // On a machine with both roles, the service ddbnode is the other one.
            let service: Substring? = "\(access.endpoint)".wholeMatch(of: /\/var\/lib\/(ddbnode-(?:node|gateway))/)?.1
            let start: String = service.map { "run systemctl start \($0)" } ?? "start that node"
            let advice: String =
                reason == "permission denied"
                ? "run the command as root or as the node's user" : "\(start), or name another"
            return CommandFailure("cannot reach the node at \(access.endpoint): \(reason); \(advice)", .unavailable)
        case .refused(.authRequired, _):
            return CommandFailure(
                """
                \(access.endpoint) requires a login: give --user and --password-file, or --secret-file, or name the \
                data directory on its machine
                """,
                .usage
            )
        case .refused(.unknownCommand, _):
            return CommandFailure(
                "\(access.endpoint) runs a release that lacks this command: " + DDBVersion.upgradeAdvice
            )
        case .refused(.auth, let message):
            return CommandFailure("\(access.endpoint) rejected the login: \(message)", .usage)
        case .refused(_, let message): return CommandFailure(message)
        }
    }

    @discardableResult package func run(_ command: AdminCommand, on node: Int) throws(CommandFailure)
        -> CommandConnection.Reply
    {
        try request(".on \(node) \(command.relayableLine ?? "")", timeoutMs: Self.commandTimeoutMs)
    }

    /// Sends a request to a node, through the one that this client is connected to.
    package func send(_ request: AdminRequest, to node: Int) throws(CommandFailure) -> AdminReply {
        guard let reply = try run(.control(request), on: node).adminReply else { throw .malformedReply(of: node) }
        return reply
    }

    /// Fails for a cluster with a node before release 0.4.0, so that no plan restarts a node that it would then refuse.
    package func overview() throws(CommandFailure) -> ClusterOverview {
        guard let overview = ClusterOverview(rows: try request(".cluster").rows) else {
            throw CommandFailure("the reply to .cluster is malformed")
        }
        if let node = overview.members.first(where: { $0.state != nil && $0.features.isEmpty }) {
            throw CommandFailure(
                "node \(node.id) runs a release that is too old for this command: " + DDBVersion.upgradeAdvice
            )
        }
        return overview
    }

    /// Polls until `obstacle` returns nil, and shows its text meanwhile. The time limit starts again whenever that text
    /// changes.
    package func wait(
        for goal: String,
        seconds: Int,
        _ terminal: Terminal,
        obstacle: () throws(CommandFailure) -> String?
    ) throws(CommandFailure) {
        var seen: Set<String> = []
        var changed: ContinuousClock.Instant = .now
        while let text = try obstacle() {
            if seen.insert(text).inserted { changed = .now }
            guard changed.duration(to: .now) < .seconds(seconds) else {
                throw CommandFailure("gave up waiting for \(goal) after \(seconds) s without progress: \(text)")
            }
            terminal.progress(text)
            SystemThread.pause(milliseconds: Self.pollMs)
        }
    }

    /// Describes why a node does not work yet, or returns nil if it does.
    ///
    /// - Parameter snapshotBytes: the expected size of a snapshot, if the node may be taking one.
    package func obstacle(of id: Int, in cluster: ClusterOverview?, snapshotBytes: Int? = nil) -> String? {
        guard let node = cluster?.member(id) else { return "node \(id) does not answer" }
        guard !node.isWorking else { return nil }
        guard node.state == .takingSnapshot else {
            // The text must not change while nothing improves, and a growing lag is no improvement.
            guard node.state?.isReplicating == true, node.isServing else {
                return "node \(id) \(node.problem ?? "is starting")"
            }
            return "node \(id) has applied \(node.applied?.sequence ?? 0) transactions, and is catching up"
        }
        guard let bytes = (try? run(.status, on: id))?["snapshot.bytes"].flatMap({ Int($0) }), bytes > 0 else {
            return "node \(id): \(node.progress)"
        }
        guard let total = snapshotBytes, total > bytes else { return "node \(id) has received \(ByteSize.text(bytes))" }
        return
            """
            node \(id) has received \(ByteSize.text(bytes)) of about \(ByteSize.text(total)) (\(bytes * 100 / total) %)
            """
    }

    package func snapshotBytes(of donor: Int?) -> Int? {
        donor.flatMap { try? run(.inspect, on: $0) }.flatMap { Inspection(rows: $0.rows)[.fileBytes] }
    }
}

extension CommandConnection.Reply {
    fileprivate var adminReply: AdminReply? { rows.first?.first?.flatMap { JSON.decode($0.utf8) } }
}

extension CommandFailure {
    static func malformedReply(of node: Int) -> CommandFailure {
        CommandFailure("the reply of node \(node) is malformed")
    }
}
