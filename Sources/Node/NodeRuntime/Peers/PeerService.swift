import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
import SessionRuntime
import SystemIO
import TextFrontEnd

/// Takes over the connections that other nodes open to the node's port, and owns those that carry peer requests.
@LoopActor final class PeerService: PeerConnectionHandler {
    private static let connectionsMax = 64
    private static let killTimeoutMs = 3000

    /// The connections whose peer has not authenticated yet.
    let unauthenticated: PreAuthConnectionLimiter
    private unowned let node: any NodeServices
    let members: MembershipKeeper
    let admin: ClusterAdmin
    let gateways: GatewayService
    private var servers: [ObjectIdentifier: PeerServer] = [:]

    init(_ node: any NodeServices, _ members: MembershipKeeper, _ admin: ClusterAdmin, _ gateways: GatewayService) {
        self.node = node
        self.members = members
        self.admin = admin
        self.gateways = gateways
        unauthenticated = PreAuthConnectionLimiter(
            node.context.loop,
            milliseconds: PreAuthConnectionLimiter.authTimeoutMs
        )
    }

    private var context: NodeContext { node.context }

    func acceptReplicationLink(_ connection: Connection, version: Int, rest: [UInt8]) {
        guard let channel = makeChannel(connection) else { return }
        guard version == 1, let role = node.roles.current.activeRole, !context.isStopping else {
            context.log.warning("a node asked for a link that can't be made", ["version": "\(version)"])
            return channel.close()
        }
        role.linkArrived(channel, rest: rest)
    }

    func acceptPeerConnection(_ connection: Connection, version: Int, rest: [UInt8]) {
        guard let channel = makeChannel(connection) else { return }
        guard !context.directory.state.isCopy else { return channel.close() }
        guard version == PeerRequest.version, !context.isStopping,
            servers.values.count(where: \.isAuthenticated) < Self.connectionsMax
        else {
            context.log.warning("a peer connection was refused", ["version": "\(version)"])
            return channel.close()
        }
        do {
            let server = try PeerServer(node, self, channel)
            servers[ObjectIdentifier(server)] = server
            channel.replaceHandler(to: server)
            server.begin(rest: rest)
        } catch {
            context.log.error("a peer could not be answered", ["error": "\(error)"])
            channel.close()
        }
    }

    func acceptGatewayLink(_ connection: Connection, version: Int, rest: [UInt8]) {
        if let channel = makeChannel(connection) { gateways.accept(channel, version: version, rest: rest) }
    }

    /// Returns nil, and closes the connection, if the event loop cannot register it.
    private func makeChannel(_ connection: Connection) -> Channel? {
        let channel = Channel(context.loop, connection)
        do throws(SystemError) { try channel.start(ClosingHandler()) } catch { return nil }
        return channel
    }

    func removeServer(_ server: PeerServer) {
        unauthenticated.unregister(server)
        servers[ObjectIdentifier(server)] = nil
    }

    func performLocally(_ kill: SessionKill, done: @escaping @LoopActor @Sendable (SessionKill.Outcome) -> Void) {
        if kill.targetGatewaySlot == nil {
            node.clients.perform(kill, done: done)
        } else {
            gateways.perform(kill, done: done)
        }
    }

    func closeAll() { for server in servers.values { server.close() } }

    /// Kills a session on the node that its client is connected to. The master reaches the sessions of gateways.
    func perform(_ kill: SessionKill, done: @escaping @LoopActor @Sendable (SessionKill.Outcome) -> Void) {
        guard let target = kill.targetGatewaySlot == nil ? NodeID(rawValue: kill.targetNodeID) : node.elections.leader,
            target != context.id, let member = context.membership.memberSet.member(target)
        else {
            return performLocally(kill, done: done)
        }
        PeerClient(context, target, node.elections.address(of: member).description).sendRequestAndClose(
            .kill(kill),
            milliseconds: Self.killTimeoutMs
        ) {
            if case .killed(let outcome)? = $0 { done(outcome) } else { done(.unanswered) }
        }
    }
}
