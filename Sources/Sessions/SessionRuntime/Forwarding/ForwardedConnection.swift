import Authentication
import ClusterModel
import EventLoop
import MySQLProtocol
import NodeCore
import PeerProtocol
import SessionMachine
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

/// A connection from a slave or a gateway to the master node. It belongs to one session at a time.
final class ForwardedConnection: ChannelHandler, FileReceiver {
    private static let greetingBytesMax = 4096

    private let channel: Channel
    let master: NodeAddress
    /// The value of `NodeConditions.masterGeneration` when the connection was dialed.
    let masterGeneration: Int
    /// Nil between two sessions, and once the connection is closed.
    var owner: (any ForwardedConnectionOwner)?
    private var packetReader = PacketReader(payloadBytesMax: ForwardedReply.partBytesMax)
    private var partialGreetingLine: [UInt8]? = []
    /// Nil until the master has accepted the first greeting.
    var level: ForwardingLevel?
    /// Whether the parts that arrive belong to a session that has ended.
    private var isBetweenSessions: Bool = false
    var onSendBufferDrained: (() -> Void)?
    /// Called once, when the master has answered or the connection has closed. Its argument is true if the peer or the
    /// network has closed it.
    var onOpeningEnded: ((_ hasFailed: Bool) -> Void)?

    /// Takes ownership of the descriptor.
    init(_ loop: EventLoop, _ descriptor: Int32, _ encryption: Encryption, to master: NodeAddress, generation: Int)
        throws(SystemError)
    {
        self.master = master
        masterGeneration = generation
        channel = Channel(loop, try DescriptorReserve.requireUnreserved(descriptor))
        try channel.start(self)
        encryption.startTLS(channel, to: "\(master)")
    }

    var isOpen: Bool { channel.isOpen }

    /// Call this only while no request is in flight.
    func endSession() {
        owner = nil
        onSendBufferDrained = nil
        isBetweenSessions = true
        channel.resumeReading()
        send(.endSession)
    }

    func greet(as node: NodeFacts) {
        channel.write(
            node.gateway.map { ForwardingGreeting.line(fromGateway: $0.instance) }
                ?? ForwardingGreeting.line(from: node.id)
        )
    }

    func send(_ request: ForwardedRequest) { channel.write { request.encode(into: &$0) } }
    func send(file bytes: [UInt8]) { send(.filePart(bytes)) }
    var isSendBufferFull: Bool { channel.isOutputFull }
    func pauseReading() { channel.pauseReading() }
    func resumeReading() { channel.resumeReading() }

    /// The owner receives no more callbacks after this.
    func close() {
        owner = nil
        channel.close()
    }

    /// Kills the request in flight. Nothing waits for the network, because the master does not run a request that it
    /// has only in part.
    func killAndClose() {
        owner = nil
        if level != nil { send(.kill) }
        channel.flushNow()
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
        guard let part = ForwardedReply(payload) else { return false }
        if case .sessionBegan = part { isBetweenSessions = false }
        if !isBetweenSessions { owner?.received(part) }
        return true
    }

    private func reportMalformedReply() {
        if channel.isOpen { end(isMalformed: true) }
    }

    private func end(isMalformed: Bool) {
        onOpeningEnded.take()?(true)
        if let owner { owner.connectionEnded(isMalformed: isMalformed) } else { channel.close() }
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
        if end != nil {
            onOpeningEnded.take()?(false)
            owner?.receivedGreetingReply(line)
        }
        return UnsafeRawBufferPointer(rebasing: bytes[(end.map { $0 + 1 } ?? bytes.count)...])
    }

    func outputDrained() {
        let heard = onSendBufferDrained
        onSendBufferDrained = nil
        heard?()
    }

    func inputEnded() { end(isMalformed: false) }

    func channelClosed(_ reason: ChannelCloseReason) {
        outputDrained()
        if reason == .closedLocally { onOpeningEnded.take()?(false) } else { end(isMalformed: false) }
    }
}
