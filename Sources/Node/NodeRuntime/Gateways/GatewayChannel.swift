import ClusterModel
import EventLoop
import JSONCoding
import MySQLProtocol
import PeerProtocol

/// Either end of the link between a gateway and a node.
@LoopActor final class GatewayChannel: ChannelHandler {
    enum Event {
        case message(GatewayMessage)
        /// The node has answered the greeting with this error of the text protocol. No packet is long enough to begin
        /// like one.
        case refused(String)
        /// The peer has begun without its features, as only a release before 0.4.0 does. No event follows, and the
        /// receiver must close the link.
        case earlyRelease
        case closed(ChannelCloseReason)
    }

    let channel: Channel
    private var onEvent: (@LoopActor (Event) -> Void)?
    private var reader: PacketReader = PacketReader(payloadBytesMax: GatewayMessage.bytesMax)
    private var hasReceived: Bool = false
    private var hasSentFeatures: Bool = false
    private var hasReceivedFeatures: Bool = false

    /// The caller must make this the channel's handler.
    init(_ channel: Channel, onEvent: @escaping @LoopActor (Event) -> Void) {
        self.channel = channel
        self.onEvent = onEvent
        channel.highWaterBytes = 2 * GatewayMessage.bytesMax
    }

    private(set) var peerFeatures: [Feature] = []

    /// The link ends if the peer has not read the earlier messages.
    func send(_ message: GatewayMessage) {
        guard !channel.isOutputFull else { return channel.close() }
        if !hasSentFeatures { write(JSON.encode(GatewayMessage.features(Feature.all))) }
        hasSentFeatures = true
        if case .report(let report) = message, !hasReceivedFeatures {
            write(report.openingPayload)
        } else {
            write(JSON.encode(message))
        }
    }

    private func write(_ payload: [UInt8]) {
        var sequence: UInt8 = 0
        channel.write { output in PacketWriter.frame(sequence: &sequence, into: &output) { $0 += payload } }
    }

    /// No event follows.
    func close() {
        onEvent = nil
        channel.closeWhenSent()
    }

    func received(_ bytes: UnsafeRawBufferPointer) {
        guard onEvent != nil, !bytes.isEmpty else { return }
        if !hasReceived, bytes.starts(with: "ERR ".utf8) {
            onEvent.take()?(
                .refused(String(decoding: bytes.prefix(500).prefix { (0x20...0x7e).contains($0) }, as: UTF8.self))
            )
            return channel.close()
        }
        hasReceived = true
        reader.append(bytes)
        var message: GatewayMessage?
        do throws(PacketError) {
            while try reader.deliverNext({
                message = $0.first == UInt8(ascii: "{") ? JSON.decode($0) : GatewayMessage(openingPayload: $0)
            }) {
                if case .features(let features)? = message {
                    peerFeatures = features
                    hasReceivedFeatures = true
                } else if !hasReceivedFeatures {
                    onEvent.take()?(.earlyRelease)
                } else if let message {
                    onEvent?(.message(message.sanitized))
                }
            }
        } catch {
            channel.close()
        }
    }

    func outputDrained() {}
    func inputEnded() { channel.close() }
    func channelClosed(_ end: ChannelCloseReason) { onEvent.take()?(.closed(end)) }
}
