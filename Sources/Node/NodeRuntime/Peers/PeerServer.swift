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
import Telemetry

/// Answers the `PeerRequest`s and snapshot requests that another node sends over one connection.
@LoopActor final class PeerServer: ChannelHandler {
    private static let idleMsMax = 300_000
    private static let tickMs = 5000

    private let node: Node
    private let channel: Channel
    private var link: RPCServerMachine
    private var frames = FrameReader()
    private var worker: VerifyWorker?
    private var giving: SnapshotSender?
    private(set) var hasGreeted = false

    init(_ node: Node, _ channel: Channel) throws(Digests.NoRandomness) {
        self.node = node
        self.channel = channel
        link = RPCServerMachine(
            node.context.linkIdentity(over: channel), own: node.context.id, epoch: node.elections.epoch, nonce: try Digests.random(32),
            idleMsMax: Self.idleMsMax,
            nowMs: EventLoop.nowMs())
    }

    func begin(rest: [UInt8]) {

        guard node.context.admits(channel) else { return perform(link.refuse(.plain)) }
        node.unauthenticated.enter(self, of: PeerHost(of: channel.descriptor), slotsMax: PreAuthConnectionLimiter.unauthenticatedMax) {
            [weak self] _ in self?.channel.close()
        }
        perform(link.opening)
        rest.withUnsafeBytes { received($0) }
        tickLater()
    }

    private func tickLater() {
        node.context.loop.after(milliseconds: Self.tickMs) { [weak self] in
            guard let self, self.channel.isOpen else { return }
            self.perform(self.link.ticked(nowMs: EventLoop.nowMs()))
            self.tickLater()
        }
    }

    func received(_ bytes: UnsafeRawBufferPointer) {
        frames.append(bytes)
        do throws(LinkRefusal) {
            while channel.isOpen, let frame = try frames.next() { perform(link.received(frame, nowMs: EventLoop.nowMs())) }
        } catch {
            perform(link.refuse(error))
        }
    }

    private func perform(_ actions: [RPCServerMachine.Action]) {
        for action in actions {
            switch action {
            case .send(let frame):
                if case .welcome = frame {
                    hasGreeted = true
                    node.unauthenticated.leave(self)
                    if let peer = link.peer { node.elections.met(peer) }
                }
                channel.write { frame.encode(into: &$0) }
            case .answer(let fields): answer(fields)
            case .sendSnapshot(let kind): sendSnapshot(kind)
            case .close(let refusal):
                if refusal.reason == .idTaken, let peer = link.peer { node.members.foundExistingCluster(of: peer) }
                let peer = link.peer.map { "\($0.id)@\($0.address)" } ?? "unknown at \(PeerHost(of: channel.descriptor))"
                node.context.log.warning("a peer's connection ended", ["peer": peer, "why": refusal.explanation])
                channel.closeWhenSent()
            }
        }
    }

    private func answer(_ fields: [String?]) {
        let unknown = Frame.requestFailed(VerifyError.failed("this version does not know that request").fields)
        guard let peer = link.peer, let request = PeerRequest(fields) else { return say(unknown) }
        switch request {
        case .election(let request):
            guard let id = NodeID(rawValue: peer.id) else { return say(unknown) }
            let replies = node.elections.answer(request, from: id, uuid: peer.uuid)
            say(replies.isEmpty ? .requestFailed([]) : .response(replies.map(\.fields)))
        case .kill(let kill): node.clients.perform(kill) { [weak self] in self?.say(.response($0.rows)) }
        case .monitoring(let request):
            guard node.context.membership.configuration.members.contains(where: { $0.uuid == peer.uuid }) else { return say(unknown) }
            node.observer.answer(request, of: "\(peer.id)") { [weak self] in self?.say($0.map { .response($0) } ?? .requestFailed([])) }
        case .verify(let request): answer(request)
        }
    }

    private func answer(_ request: VerifyRequest) {
        guard let worker = worker ?? node.verifier.lease() else { return say(.requestFailed(VerifyError.busy.fields)) }
        self.worker = worker
        Task {
            do throws(VerifyError) {
                let frame = Frame.response(try await worker.ask(request).rows)
                var bytes: [UInt8] = []
                frame.encode(into: &bytes)
                guard bytes.count < Frame.bytesMax else { throw .failed("its keys or definition are too long to send") }
                say(frame)
            } catch {
                say(.requestFailed(error.fields))
            }
        }
    }

    private func sendSnapshot(_ kind: SnapshotKind) {
        channel.highWater = node.context.settings.replication.sendBufferBytes
        let joiner = link.peer.map { "\($0.id)@\($0.address)" } ?? "-"
        let giving = SnapshotSender(node.context, node.snapshots, channel, kind, joiner: joiner) { [weak self] result in
            guard let self else { return }
            switch result {
            case .success(let done): self.perform(self.link.given(done, nowMs: EventLoop.nowMs()))
            case .failure(let refusal): self.perform(self.link.refuse(refusal))
            }
        }
        self.giving = giving
        node.snapshots.give(giving)
    }

    private func say(_ frame: Frame) { perform(link.answered(frame, nowMs: EventLoop.nowMs())) }

    func drained() { giving?.drained() }
    func inputEnded() { channel.close() }

    func ended(_ end: ChannelEnd) {
        giving?.close()
        node.verifier.release(worker)
        worker = nil
        node.peers.ended(self)
    }

    func close() { channel.close() }
}
