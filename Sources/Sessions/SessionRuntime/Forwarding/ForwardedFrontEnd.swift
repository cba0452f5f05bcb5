import Authentication
import ClusterModel
import EventLoop
import MySQLProtocol
import PeerProtocol
import TextProtocol

/// On the master: the connection of a session that a slave forwards. It decodes frames into requests.
final class ForwardedFrontEnd: ChannelHandler, FrontEnd {
    private let channel: Channel
    /// The session releases this front end when the connection ends, which breaks the reference cycle.
    private let session: ClientSession
    private let outputBytesMax: Int
    private var reader: PacketReader = PacketReader(payloadBytesMax: 0)
    /// A request that was decoded although it could not begin at once.
    private var decodedRequest: ClientRequest?
    private var hasFailed: Bool = false

    init(_ channel: Channel, _ session: ClientSession, outputBytesMax: Int) {
        self.outputBytesMax = outputBytesMax
        self.channel = channel
        self.session = session
    }

    // MARK: The channel

    func received(_ bytes: UnsafeRawBufferPointer) {
        guard !hasFailed else { return }
        let isInStep: Bool = reader.isEmpty && decodedRequest == nil
        var rest: UnsafeRawBufferPointer = bytes
        if isInStep, session.canBeginAtOnce(bytes: bytes.count), beginLoneStatement(&rest) { return }
        reader.append(rest)
        session.received(isInStep: isInStep)
    }

    /// Handles the usual case without buffering: the input is one statement, with or without its options. Removes what it has decoded.
    private func beginLoneStatement(_ bytes: inout UnsafeRawBufferPointer) -> Bool {
        while let frame = Packet.leadingPayload(in: bytes) {
            bytes = UnsafeRawBufferPointer(rebasing: bytes[(Packet.headerBytes + frame.count)...])
            switch ForwardedRequest(frame) {
            case .runOptions(let options)?: session.setNextOptions(options)
            case .statement(let sql, let form)? where bytes.isEmpty:
                session.beginAtOnce(sql, form)
                return true
            case let request:
                decodedRequest = session.accept(request)
                return false
            }
        }
        return false
    }

    func inputEnded() {
        session.inputEnded()
        // A node never half-closes. Its client is gone, and must not keep waiting for a lock that others want.
        if channel.isOpen { channel.close() }
    }

    func outputDrained() { session.sendBufferDrained() }
    func channelClosed(_ end: ChannelCloseReason) { session.connectionEnded() }

    // MARK: Requests

    func nextRequest(bytesMax: Int) -> ClientRequest? {
        guard !hasFailed else { return nil }
        // Until the login, the channel keeps the small buffer that the text protocol has given it.
        if session.identity.maySendRequests { channel.highWaterBytes = outputBytesMax }
        let request: ClientRequest? = decodedRequest.take() ?? decodeRequest(bytesMax: bytesMax)
        if case .fatal? = request { hasFailed = true }
        return request
    }

    private func decodeRequest(bytesMax: Int) -> ClientRequest? {
        reader.payloadBytesMax = bytesMax
        var frame: ForwardedRequest?
        do throws(PacketError) {
            while try reader.deliverNext({ frame = ForwardedRequest($0) }) { if let request = session.accept(frame) { return request } }
            return nil
        } catch {
            guard reader.nextFirstByte != nil else { return nil }
            let refusal: ReplyError = ReplyError(.lineTooLong, "the master takes no request of this size: \(error)")
            return dropIncompleteRequest() ? .malformed(refusal) : .fatal(refusal)
        }
    }

    func requestAtEndOfInput() -> ClientRequest? { nil }
    var unreadBytes: Int { reader.isEmpty ? 0 : reader.allocatedBytes }

    /// Only a statement is dropped. A part of a file has no reply that could report its loss.
    func dropIncompleteRequest() -> Bool {
        guard let kind = reader.nextFirstByte, ForwardedRequest.isStatement(kind: kind) else { return false }
        reader.discardNextPayload()
        return true
    }

    func perform(_ command: Command) { session.answer(ReplyError(.badRequest, "this command is not available in a forwarded session")) }

    // MARK: Control

    func pauseReading() { channel.pauseReading() }
    func resumeReading() { channel.resumeReading() }
    var host: PeerHost { channel.host }
    var remoteAddress: String? { channel.remoteAddress }
    var transport: (any Transport)? { channel.transport }
    var repliesUnreadSinceMs: Int? { channel.outputStalledSinceMs }
    func closeWhenSent() { channel.closeWhenSent() }
    func close() { channel.close() }
}
