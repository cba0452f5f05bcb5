import Authentication
import ClusterModel
import EventLoop
import MySQLProtocol
import NodeCore
import PeerProtocol
import SystemIO
import TLS

/// Receives the master's replies on a forwarded connection.
protocol ForwardedConnectionOwner: AnyObject {
    /// Receives the first reply, which is a line of text so that a node of another version can explain its refusal.
    func receivedGreetingReply(_ line: [UInt8])
    func received(_ part: ForwardedReply)
    /// - Parameter isMalformed: whether the peer sent something that is not a reply.
    func connectionEnded(isMalformed: Bool)
}

/// A slave session's connection to the master node.
final class ForwardedConnection: ChannelHandler, FileReceiver {
    private static let greetingBytesMax = 4096

    private let channel: Channel
    /// Nil once the connection is closed.
    private var owner: (any ForwardedConnectionOwner)?
    private var packetReader = PacketReader(payloadBytesMax: ForwardedReply.partBytesMax)
    private var partialGreetingLine: [UInt8]? = []
    private(set) var version: ForwardingVersion = .frames
    var onSendBufferDrained: (() -> Void)?

    /// Takes ownership of the descriptor.
    init(
        _ loop: EventLoop, _ descriptor: Int32, _ encryption: Encryption, to address: String, _ owner: any ForwardedConnectionOwner
    ) throws(SystemError) {
        self.owner = owner
        channel = Channel(loop, try DescriptorReserve.requireUnreserved(descriptor))
        try channel.start(self)
        encryption.startTLS(channel, to: address)
    }

    func greet(as node: NodeFacts, _ version: ForwardingVersion) {
        self.version = version
        partialGreetingLine = []
        channel.write(node.gateway.map { ForwardingGreeting.line(fromGateway: $0.instance) } ?? ForwardingGreeting.line(from: node.id, version))
    }

    func send(_ request: ForwardedRequest) { channel.write { request.encode(version, into: &$0) } }
    func send(file bytes: [UInt8]) { send(.filePart(bytes)) }
    var isSendBufferFull: Bool { channel.isOutputFull }
    func pauseReading() { channel.pauseReading() }
    func resumeReading() { channel.resumeReading() }

    /// The owner receives no more callbacks after this.
    func close() {
        owner = nil
        channel.close()
    }

    func received(_ bytes: UnsafeRawBufferPointer) {
        var rest: UnsafeRawBufferPointer = consumeGreeting(bytes)
        if packetReader.isEmpty {
            while channel.isOpen, let payload = Packet.leadingPayload(in: rest) {
                guard deliverReplyPart(payload) else { return reportMalformedReply() }
                rest = UnsafeRawBufferPointer(rebasing: rest[(Packet.headerBytes + payload.count)...])
            }
        }
        guard !rest.isEmpty else { return }
        packetReader.append(rest)
        do throws(PacketError) {
            var isWellFormed: Bool = true
            while channel.isOpen, try packetReader.deliverNext({ isWellFormed = deliverReplyPart($0) }) {
                if !isWellFormed { return reportMalformedReply() }
            }
        } catch {
            reportMalformedReply()
        }
    }

    private func deliverReplyPart(_ payload: UnsafeRawBufferPointer) -> Bool {
        guard let part = ForwardedReply(payload, version) else { return false }
        owner?.received(part)
        return true
    }

    private func reportMalformedReply() {
        guard channel.isOpen else { return }
        owner?.connectionEnded(isMalformed: true)
    }

    /// Consumes the greeting line, and returns the bytes that follow it.
    private func consumeGreeting(_ bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        guard var line = partialGreetingLine else { return bytes }
        let end = bytes.firstIndex(of: UInt8(ascii: "\n"))
        line.append(contentsOf: bytes[..<(end ?? bytes.count)])
        guard line.count <= Self.greetingBytesMax else {
            reportMalformedReply()
            return UnsafeRawBufferPointer(start: nil, count: 0)
        }
        partialGreetingLine = end == nil ? line : nil
        if end != nil { owner?.receivedGreetingReply(line) }
        return UnsafeRawBufferPointer(rebasing: bytes[(end.map { $0 + 1 } ?? bytes.count)...])
    }

    func outputDrained() {
        let heard = onSendBufferDrained
        onSendBufferDrained = nil
        heard?()
    }

    func inputEnded() { owner?.connectionEnded(isMalformed: false) }

    func channelClosed(_ end: ChannelCloseReason) {
        outputDrained()
        if end != .closedLocally { owner?.connectionEnded(isMalformed: false) }
    }
}
