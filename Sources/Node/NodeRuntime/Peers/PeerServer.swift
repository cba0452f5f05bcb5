import AdminAPI
import ClusterModel
import Consensus
import ConsistencyCheck
import DataDirectory
import Digests
import EventLoop
import JSONCoding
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
import TextProtocol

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
            node.context.linkIdentity(over: channel),
            own: node.context.id,
            epoch: node.elections.epoch,
            nonce: try Digests.randomBytes(32),
            idleMsMax: Self.idleMsMax,
            nowMs: EventLoop.nowMs()
        )
    }

    func begin(rest: [UInt8]) {

        guard node.context.meetsTLSRequirement(channel) else { return perform(rpcMachine.refuse(.tlsRequired)) }
        service.unauthenticated.register(
            self,
            of: PeerHost(of: channel.descriptor),
            slotsMax: PreAuthConnectionLimiter.unauthenticatedLinksMax
        ) {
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
            while channel.isOpen, let frame = try frameReader.next() {
                perform(rpcMachine.received(frame, nowMs: EventLoop.nowMs()))
            }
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
            case .executeRequest(let message): answer(message)
            case .sendSnapshot(let kind): sendSnapshot(kind)
            case .close(let refusal):
                if refusal.reason == .idTaken, let peer = rpcMachine.clientHello {
                    service.members.foundExistingCluster(of: peer)
                }
                let peer =
                    rpcMachine.clientHello.map { "\($0.id)@\($0.address)" }
                    ?? "unknown at \(PeerHost(of: channel.descriptor))"
                node.context.log.warning("a peer's connection ended", ["peer": peer, "why": refusal.explanation])
                channel.closeWhenSent()
            }
        }
    }

    private func answer(_ message: [UInt8]) {
        let request: PeerRequest? = JSON.decode(message)
        guard let peer = rpcMachine.clientHello, let id = NodeID(rawValue: peer.id), let request, request.isWellFormed
        else { return send(.failed) }
        let isMember: Bool = node.context.membership.memberSet.members.contains { $0.uuid == peer.uuid }
        let name: (String) -> String = { "\($0.prefix(200)), through node \(id)" }
        switch request {
        case .identify(let instance):
            guard peer.uuid == node.context.directory.state.uuid else { return send(.failed) }
            let host: PeerHost = PeerHost(of: channel.descriptor)
            send(
                node.copyGuard.answer(
                    instance,
                    at: peer.address == node.context.advertisedAddress ? "\(host)" : peer.address
                )
            )
        case .election(let request):
            node.elections.recordPeerAddress(peer)
            let replies: [ElectionReply] =
                if case .claim(let claim, let list) = request {
                    node.splitResponder.answer(claim, listText: list, from: id, uuid: peer.uuid)
                } else {
                    node.elections.handleRequest(request, from: id, uuid: peer.uuid)
                }
            send(replies.isEmpty ? .failed : .election(replies))
        case .kill(let kill): service.performLocally(kill) { [weak self] in self?.send(.killed($0)) }
        case .verify(let request): answer(request)
        case _ where !isMember: send(.failed)
        case .processes:
            node.clients.listProcesses(includingDatabaseThreads: false) { [weak self] in self?.send(.rows($0)) }
        case .activity(let request):
            node.monitor.activity.handle(request, of: Int(id.rawValue)) { [weak self] in self?.send($0 ?? .failed) }
        case .monitoring(let request):
            node.monitor.handleRequest(request, of: "\(id)") { [weak self] in self?.send($0 ?? .failed) }
        case .command(let line, let sender):
            service.admin.relay.serve(AdminCommand(relayableLine: line), of: name(sender)) { [weak self] in
                self?.send($0)
            }
        case .admin(let request, let sender):
            service.admin.relay.serve(.control(request), of: name(sender)) { [weak self] in self?.send($0) }
        case .readConfiguration(let epoch): send(service.admin.follower.read(by: id, in: epoch))
        case .storeConfiguration(let document): send(service.admin.follower.store(document, from: id))
        case .fetchConfiguration(let copy, let labels):
            send(service.admin.leader.fetch(by: id, copy: copy, labels: labels))
        }
    }

    private func answer(_ request: VerifyRequest) {
        Task {
            do throws(VerifyError) {
                let reply: PeerReply = .verify(try await perform(request))
                guard JSON.encode(reply).count < Frame.bytesMax else {
                    throw .failed("its keys or definition are too long to send")
                }
                send(reply)
            } catch {
                send(.verifyFailed(error))
            }
        }
    }

    private func perform(_ request: VerifyRequest) async throws(VerifyError) -> VerifyReply {
        // The master's own comparison of definitions takes no part in a verification, so it neither waits for one nor
        // ends one.
        if case .definitions(let request) = request, worker == nil {
            return VerifyReply(try await node.verifier.answer(request))
        }
        guard channel.isOpen,
            let worker = worker ?? node.verifier.acquireWorker(isBackground: request == .beginInBackground)
        else { throw .busy }
        self.worker = worker
        return try await worker.perform(request)
    }

    private func sendSnapshot(_ kind: SnapshotKind) {
        channel.highWaterBytes = node.context.settings.replication.sendBufferBytes
        let joiner = rpcMachine.clientHello.map { "\($0.id)@\($0.address)" } ?? "-"
        let joinerID: NodeID? = rpcMachine.clientHello.flatMap { NodeID(rawValue: $0.id) }
        let giving = SnapshotSender(node.context, node.snapshots, channel, kind, joiner: joiner, joinerID: joinerID) {
            [weak self] result in
            guard let self else { return }
            switch result {
            case .success(let done): self.perform(self.rpcMachine.finishSnapshot(done, nowMs: EventLoop.nowMs()))
            case .failure(let refusal): self.perform(self.rpcMachine.refuse(refusal))
            }
        }
        self.snapshotSender = giving
        node.snapshots.enqueue(giving)
    }

    private func send(_ reply: PeerReply) {
        perform(rpcMachine.sendResponse(JSON.encode(reply), nowMs: EventLoop.nowMs()))
    }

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
