import ClusterModel
import Consensus
import ConsistencyCheck
import DataDirectory
import Digests
import EventLoop
import Monitoring
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
import Replication
import SessionRuntime
import Snapshots
import TableChecksums

/// Answers the `PeerRequest`s and snapshot requests that another node sends over one connection.
@LoopActor final class PeerServer: ChannelHandler {
    private static let idleMsMax = 300_000
    private static let tickMs = 5000

    private let node: any NodeServices
    private let service: PeerService
    private let channel: Channel
    private var rpcMachine: RPCServerMachine
    private var frameReader = FrameReader()
    private var worker: VerifyWorker?
    private var snapshotSender: SnapshotSender?
    private(set) var isAuthenticated = false

    init(_ node: any NodeServices, _ service: PeerService, _ channel: Channel) throws(Digests.RandomSourceError) {
        self.node = node
        self.service = service
        self.channel = channel
        rpcMachine = RPCServerMachine(
            node.context.linkIdentity(over: channel), own: node.context.id, epoch: node.elections.epoch, nonce: try Digests.randomBytes(32),
            idleMsMax: Self.idleMsMax,
            nowMs: EventLoop.nowMs())
    }

    func begin(rest: [UInt8]) {

        guard node.context.meetsTLSRequirement(channel) else { return perform(rpcMachine.refuse(.tlsRequired)) }
        service.unauthenticated.register(self, of: PeerHost(of: channel.descriptor), slotsMax: PreAuthConnectionLimiter.unauthenticatedLinksMax) {
            [weak self] _ in self?.channel.close()
        }
        perform(rpcMachine.initialActions)
        rest.withUnsafeBytes { received($0) }
        scheduleTick()
    }

    private func scheduleTick() {
        node.context.loop.after(milliseconds: Self.tickMs) { [weak self] in
            guard let self, self.channel.isOpen else { return }
            self.perform(self.rpcMachine.checkIdleTimeout(nowMs: EventLoop.nowMs()))
            self.scheduleTick()
        }
    }

    func received(_ bytes: UnsafeRawBufferPointer) {
        frameReader.append(bytes)
        do throws(LinkRefusal) {
            while channel.isOpen, let frame = try frameReader.next() { perform(rpcMachine.received(frame, nowMs: EventLoop.nowMs())) }
        } catch {
            perform(rpcMachine.refuse(error))
        }
    }

    private func perform(_ actions: [RPCServerMachine.Action]) {
        for action in actions {
            switch action {
            case .send(let frame):
                if case .welcome = frame {
                    isAuthenticated = true
                    service.unauthenticated.unregister(self)
                    if let peer = rpcMachine.clientHello { node.elections.recordPeerAddress(peer) }
                }
                channel.write { frame.encode(into: &$0) }
            case .executeRequest(let fields): answer(fields)
            case .sendSnapshot(let kind): sendSnapshot(kind)
            case .close(let refusal):
                if refusal.reason == .idTaken, let peer = rpcMachine.clientHello { service.members.foundExistingCluster(of: peer) }
                let peer = rpcMachine.clientHello.map { "\($0.id)@\($0.address)" } ?? "unknown at \(PeerHost(of: channel.descriptor))"
                node.context.log.warning("a peer's connection ended", ["peer": peer, "why": refusal.explanation])
                channel.closeWhenSent()
            }
        }
    }

    private func answer(_ fields: [String?]) {
        let unknown = Frame.requestFailed(VerifyError.failed("this version does not know that request").wireFields)
        guard let peer = rpcMachine.clientHello, let request = PeerRequest(fields) else { return sendReply(unknown) }
        switch request {
        case .identify(let instance):
            guard peer.uuid == node.context.directory.state.uuid else { return sendReply(unknown) }
            let host: PeerHost = PeerHost(of: channel.descriptor)
            sendReply(.response(node.copyGuard.answer(instance, at: peer.address == node.context.advertisedAddress ? "\(host)" : peer.address)))
        case .election(let request):
            guard let id = NodeID(rawValue: peer.id) else { return sendReply(unknown) }
            node.elections.recordPeerAddress(peer)
            let replies: [ElectionReply] =
                if case .claim(let claim, let list) = request { node.splitResponder.answer(claim, listText: list, from: id, uuid: peer.uuid) } else {
                    node.elections.handleRequest(request, from: id, uuid: peer.uuid)
                }
            sendReply(replies.isEmpty ? .requestFailed([]) : .response(replies.map(\.fields)))
        case .kill(let kill): service.performLocally(kill) { [weak self] in self?.sendReply(.response($0.rows)) }
        case .processes:
            guard node.context.membership.configuration.members.contains(where: { $0.uuid == peer.uuid }) else { return sendReply(unknown) }
            node.clients.listProcesses(includingDatabaseThreads: false) { [weak self] in self?.sendReply(.response($0)) }
        case .monitoring(let request):
            guard node.context.membership.configuration.members.contains(where: { $0.uuid == peer.uuid }) else { return sendReply(unknown) }
            node.monitor.handleRequest(request, of: "\(peer.id)") { [weak self] in self?.sendReply($0.map { .response($0) } ?? .requestFailed([])) }
        case .admin(let line, let name):
            guard node.context.membership.configuration.members.contains(where: { $0.uuid == peer.uuid }) else { return sendReply(unknown) }
            service.admin.relay.serve(line, of: "\(name.prefix(200)), through node \(peer.id)") { [weak self] in self?.sendReply(.response($0)) }
        case .configuration(let text):
            guard node.context.membership.configuration.members.contains(where: { $0.uuid == peer.uuid }) else { return sendReply(unknown) }
            sendReply(service.admin.configurationSync.exchange(text).map { .response([[$0]]) } ?? .requestFailed([]))
        case .verify(let request): answer(request)
        }
    }

    private func answer(_ request: VerifyRequest) {
        guard let worker = worker ?? node.verifier.acquireWorker(isBackground: request == .beginInBackground) else {
            return sendReply(.requestFailed(VerifyError.busy.wireFields))
        }
        self.worker = worker
        Task {
            do throws(VerifyError) {
                let frame = Frame.response(try await worker.perform(request).rows)
                var bytes: [UInt8] = []
                frame.encode(into: &bytes)
                guard bytes.count < Frame.bytesMax else { throw .failed("its keys or definition are too long to send") }
                sendReply(frame)
            } catch {
                sendReply(.requestFailed(error.wireFields))
            }
        }
    }

    private func sendSnapshot(_ kind: SnapshotKind) {
        channel.highWaterBytes = node.context.settings.replication.sendBufferBytes
        let joiner = rpcMachine.clientHello.map { "\($0.id)@\($0.address)" } ?? "-"
        let joinerID: NodeID? = rpcMachine.clientHello.flatMap { NodeID(rawValue: $0.id) }
        let giving = SnapshotSender(node.context, node.snapshots, channel, kind, joiner: joiner, joinerID: joinerID) { [weak self] result in
            guard let self else { return }
            switch result {
            case .success(let done): self.perform(self.rpcMachine.finishSnapshot(done, nowMs: EventLoop.nowMs()))
            case .failure(let refusal): self.perform(self.rpcMachine.refuse(refusal))
            }
        }
        self.snapshotSender = giving
        node.snapshots.enqueue(giving)
    }

    private func sendReply(_ frame: Frame) { perform(rpcMachine.sendResponse(frame, nowMs: EventLoop.nowMs())) }

    func outputDrained() { snapshotSender?.drained() }
    func inputEnded() { channel.close() }

    func channelClosed(_ end: ChannelCloseReason) {
        snapshotSender?.close()
        node.verifier.release(worker)
        worker = nil
        service.removeServer(self)
    }

    func close() { channel.close() }
}
