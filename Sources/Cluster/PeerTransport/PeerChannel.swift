package import ClusterModel
import DataDirectory
package import Digests
package import EventLoop
import NodeConfig
package import NodeCore
package import PeerProtocol
package import Replication

/// The asking side of a connection between peers: dials, proves, then forwards what comes.
@LoopActor package final class PeerChannel: ChannelHandler {
    package enum Event {
        /// The other side is whom it should be.
        case ready
        /// What answers the last `ask`.
        case answered(Frame)
        case snapshot(RPCClientMachine.SnapshotStep)
        /// It is over, and why; told once, but not after `close()`.
        case ended(LinkRefusal)
    }

    private let context: NodeContext
    private let address: String
    private var event: (@LoopActor (Event) -> Void)?
    private var dialer: Dialer?
    private var channel: Channel?
    private var link: RPCClientMachine
    private var frames = FrameReader()
    package private(set) var lastHeardMs = EventLoop.nowMs()
    package var isConnected: Bool { channel != nil }

    /// Not reading any further.
    package var isPaused = false {
        didSet {
            guard isPaused != oldValue else { return }
            if isPaused { channel?.pauseReading() } else { channel?.resumeReading() }
            if !isPaused { processFrames() }
        }
    }

    /// Dials at once; `event` is not called from within.
    package init(_ context: NodeContext, _ id: NodeID, at address: NodeAddress, connectMs: Int, event: @escaping @LoopActor (Event) -> Void)
        throws(Digests
        .NoRandomness)
    {
        self.context = context
        self.address = address.description
        self.event = event
        let hello = Frame.Hello(
            cluster: context.settings.cluster.name, uuid: context.directory.state.uuid, id: context.id.rawValue, address: context.address,
            nonce: Frame.Hello.nonce(try Digests.random(32)), proof: [])
        link = RPCClientMachine(context.linkIdentity(to: address.description), wanted: id, uuid: context.membership.uuids[id], hello: hello)
        dialer = Dialer(context.loop, for: self, host: address.host, port: address.port, timeoutMs: connectMs) { this, result in
            this.dialer = nil
            do { try this.connected(try result.get()) } catch { this.end("it can't be reached: \(error)") }
        }
    }

    private func connected(_ descriptor: Int32) throws {
        let channel = Channel(context.loop, descriptor)
        try channel.start(self)
        self.channel = channel
        context.secure(channel, to: address)
        guard channel.isOpen else { return }
        lastHeardMs = EventLoop.nowMs()
        channel.write(Array(".peer \(PeerRequest.version)\n".utf8))
    }

    /// Once it is ready, and the answer to what was asked before is here.
    package func ask(_ request: PeerRequest) { perform(link.ask(request.fields)) }

    package func requestSnapshot(_ kind: SnapshotKind) { perform(link.requestSnapshot(kind)) }

    package func received(_ bytes: UnsafeRawBufferPointer) {
        lastHeardMs = EventLoop.nowMs()
        frames.append(bytes)
        processFrames()
    }

    private func processFrames() {
        do throws(LinkRefusal) {
            while !isPaused, channel?.isOpen == true, let frame = try frames.next() { perform(link.received(frame)) }
        } catch {
            perform(link.refuse(error))
        }
    }

    private func perform(_ actions: [RPCClientMachine.Action]) {
        for action in actions {
            switch action {
            case .send(let frame): channel?.write { frame.encode(into: &$0) }
            case .ready: event?(.ready)
            case .answered(let frame): event?(.answered(frame))
            case .snapshot(let step): event?(.snapshot(step))
            case .close(let refusal): end(refusal)
            }
        }
    }

    private func end(_ explanation: String) { end(LinkRefusal(.silent, explanation)) }

    private func end(_ refusal: LinkRefusal) {
        let event = self.event
        close()
        event?(.ended(refusal))
    }

    /// Ends it; nothing is told any more.
    package func close() {
        event = nil
        dialer?.cancel()
        dialer = nil
        let old = channel
        channel = nil
        old?.handOver(to: ClosingHandler())
        old?.closeWhenSent()
    }

    package func drained() {}
    package func inputEnded() { end("it closed the connection") }
    package func ended(_ end: ChannelEnd) { if channel != nil { self.end("the connection to it ended: \(end)") } }
}
