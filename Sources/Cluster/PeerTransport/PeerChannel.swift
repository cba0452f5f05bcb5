package import ClusterModel
import DataDirectory
package import Digests
package import EventLoop
import NodeConfig
package import NodeCore
package import PeerProtocol
package import Replication

/// The client side of a peer connection. It connects, authenticates, and then reports incoming frames as events.
@LoopActor package final class PeerChannel: ChannelHandler {
    package enum Event {
        /// The peer has authenticated as the expected node.
        case ready
        /// The response to the last request.
        case answered(Frame)
        case snapshot(RPCClientMachine.SnapshotStep)
        /// The connection has ended. This is reported once, and never after `close()`.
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

    /// Whether reading from the peer is suspended.
    package var isPaused = false {
        didSet {
            guard isPaused != oldValue else { return }
            if isPaused { channel?.pauseReading() } else { channel?.resumeReading() }
            if !isPaused { processFrames() }
        }
    }

    /// Starts connecting immediately. `event` is never called from within the initializer.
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

    /// Sends a request. Call this only after `ready`, and after the response to the previous request.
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

    /// Closes the connection. No further events are reported.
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
