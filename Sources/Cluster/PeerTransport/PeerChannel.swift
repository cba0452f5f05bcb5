package import ClusterModel
import DataDirectory
package import Digests
package import EventLoop
import JSONCoding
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
        case answered(PeerReply)
        case snapshot(RPCClientMachine.SnapshotStep)
        /// The connection has ended. This is reported once, and never after `close()`.
        case ended(LinkRefusal)
    }

    private let context: NodeContext
    private let address: String
    private var onEvent: (@LoopActor (Event) -> Void)?
    private var dialer: Dialer?
    private var channel: Channel?
    private var machine: RPCClientMachine
    private var frameReader = FrameReader()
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
    package init(
        _ context: NodeContext,
        _ id: NodeID,
        at address: NodeAddress,
        connectMs: Int,
        event: @escaping @LoopActor (Event) -> Void
    )
        throws(Digests
        .RandomSourceError)
    {
        self.context = context
        self.address = address.description
        self.onEvent = event
        let hello = Frame.Hello(
            cluster: context.settings.cluster.name,
            uuid: context.directory.state.uuid,
            id: context.id.rawValue,
            address: context.advertisedAddress,
            nonce: Frame.Hello.nonce(try Digests.randomBytes(32)),
            proof: []
        )
        machine = RPCClientMachine(
            context.linkIdentity(to: address.description),
            wanted: id,
            uuid: context.membership.memberUUIDs[id],
            hello: hello
        )
        dialer = Dialer(context.loop, for: self, host: address.host, port: address.port, timeoutMs: connectMs) {
            this,
            result in
            this.dialer = nil
            do { try this.connected(try result.get()) } catch { this.closeAndReport("it can't be reached: \(error)") }
        }
    }

    private func connected(_ descriptor: Int32) throws {
        let channel = Channel(context.loop, descriptor)
        try channel.start(self)
        self.channel = channel
        context.startEncryption(channel, to: address)
        guard channel.isOpen else { return }
        lastHeardMs = EventLoop.nowMs()
        channel.write(Array(".peer \(PeerRequest.version)\n".utf8))
    }

    /// Sends a request. Call this only after `ready`, and after the response to the previous request.
    package func sendRequest(_ request: PeerRequest) {
        perform(machine.sendRequest(JSON.encode(request)))
    }

    package func requestSnapshot(_ kind: SnapshotKind) { perform(machine.requestSnapshot(kind)) }

    package func received(_ bytes: UnsafeRawBufferPointer) {
        lastHeardMs = EventLoop.nowMs()
        frameReader.append(bytes)
        processFrames()
    }

    private func processFrames() {
        do throws(LinkRefusal) {
            while !isPaused, channel?.isOpen == true, let frame = try frameReader.next() {
                perform(machine.received(frame))
            }
        } catch {
            perform(machine.refuse(error))
        }
    }

    private func perform(_ actions: [RPCClientMachine.Action]) {
        for action in actions {
            switch action {
            case .send(let frame): channel?.write { frame.encode(into: &$0) }
            case .ready: onEvent?(.ready)
            case .responseReceived(let message): onEvent?(.answered(JSON.decode(message) ?? .failed))
            case .snapshot(let step): onEvent?(.snapshot(step))
            case .close(let refusal): closeAndReport(refusal)
            }
        }
    }

    private func closeAndReport(_ explanation: String) { closeAndReport(LinkRefusal(.silent, explanation)) }

    private func closeAndReport(_ refusal: LinkRefusal) {
        let event = self.onEvent
        close()
        event?(.ended(refusal))
    }

    /// Closes the connection. No further events are reported.
    package func close() {
        onEvent = nil
        dialer?.cancel()
        dialer = nil
        let old = channel
        channel = nil
        old?.replaceHandler(to: ClosingHandler())
        old?.closeWhenSent()
    }

    package func outputDrained() {}
    package func inputEnded() { closeAndReport("it closed the connection") }
    package func channelClosed(_ end: ChannelCloseReason) {
        if channel != nil { self.closeAndReport("the connection to it ended: \(end)") }
    }
}
