import Authentication
import ClusterModel
import EventLoop
import MySQLProtocol
import NodeConfig
import NodeCore
import PeerProtocol
import SessionMachine
import TextProtocol

/// On the master: a connection from a slave or a gateway. It serves one session after another, and decodes their frames
/// into requests.
///
/// Each session is a new `ClientSession` with its own `ForwardedReplies`. One that has ended has no way to write to the
/// channel or to close it.
final class ForwardedFrontEnd: ChannelHandler, FrontEnd, IterationEndWork {
    private let channel: Channel
    private let service: ClientService
    private let origin: ForwardingOrigin
    let host: PeerHost, remoteAddress: String?
    /// Nil between two sessions.
    private var session: ClientSession?
    private var replies: ForwardedReplies
    private var reader: PacketReader = PacketReader(payloadBytesMax: 0)
    /// A request that was decoded although it could not begin at once.
    private var decodedRequest: ClientRequest?
    private var hasFailed: Bool = false
    /// Whether the sender has ended the session. All unread frames then belong to the next one.
    private var isSessionEnding: Bool = false

    init(
        _ channel: Channel,
        from origin: ForwardingOrigin,
        _ service: ClientService,
        _ session: ClientSession,
        _ replies: ForwardedReplies
    ) {
        self.channel = channel
        self.origin = origin
        host = session.identity.host
        remoteAddress = session.identity.remoteAddress
        self.service = service
        self.session = session
        self.replies = replies
    }

    // MARK: The channel

    func received(_ bytes: UnsafeRawBufferPointer) {
        guard !hasFailed else { return }
        guard let session, !isSessionEnding else {
            reader.append(bytes)
            if !isSessionEnding { beginNextSession() }
            return
        }
        let isInStep: Bool = reader.isEmpty && decodedRequest == nil
        var rest: UnsafeRawBufferPointer = bytes
        if isInStep, session.canBeginAtOnce(bytes: bytes.count), beginLoneStatement(&rest, session) { return }
        reader.append(rest)
        session.received(isInStep: isInStep)
    }

    /// Handles the usual case without buffering: the input is one statement, with or without its options. Removes what
    /// it has decoded.
    private func beginLoneStatement(_ bytes: inout UnsafeRawBufferPointer, _ session: ClientSession) -> Bool {
        while let frame = Packet.leadingPayload(in: bytes) {
            bytes = UnsafeRawBufferPointer(rebasing: bytes[(Packet.headerBytes + frame.count)...])
            switch ForwardedRequest(frame) {
            case .runOptions(let options)?: session.setNextOptions(options)
            case .deferredBegin?: session.forwarded?.beginAnnounced()
            case .statement(let sql, let form)? where bytes.isEmpty:
                session.beginAtOnce(sql, form)
                return true
            case let request:
                decodedRequest = accept(request)
                return false
            }
        }
        return false
    }

    func inputEnded() {
        session?.inputEnded()
        // A node never half-closes. Its client is gone, and must not keep waiting for a lock that others want.
        if channel.isOpen { channel.close() }
    }

    func outputDrained() { session?.sendBufferDrained() }

    func channelClosed(_ end: ChannelCloseReason) {
        service.idleFrontEnds.remove(self)
        session.take()?.connectionEnded()
    }

    // MARK: Sessions

    private func accept(_ request: ForwardedRequest?) -> ClientRequest? {
        guard case .endSession? = request else { return session?.accept(request) }
        session?.forwarded?.senderHasReply()
        // The session is on the stack.
        isSessionEnding = true
        service.environment.loop.runAtIterationEnd(self)
        return nil
    }

    func loopIterationEnded() {
        replies.detach()
        session.take()?.connectionEnded()
        isSessionEnding = false
        guard channel.acceptsWrites, service.idleFrontEnds.add(self) else { return channel.close() }
        channel.resumeReading()
        beginNextSession()
    }

    /// A refusal closes the connection. The sender then opens another, and the answer to its greeting has the reason.
    private func beginNextSession() {
        reader.payloadBytesMax = 1
        var request: ForwardedRequest?
        do throws(PacketError) {
            guard try reader.deliverNext({ request = ForwardedRequest($0) }) else { return }
        } catch { return channel.close() }
        service.idleFrontEnds.remove(self)
        let environment: SessionEnvironment = service.environment
        guard case .beginSession? = request, service.hasFreeSlot, !environment.conditions.isStopping else {
            return channel.close()
        }
        replies = ForwardedReplies(channel)
        let new: ClientSession = service.newSession(self, replies)
        session = new
        do throws(ReplyError) { try new.admit(origin, version: ForwardingGreeting.version, over: channel) } catch {
            return channel.close()
        }
        new.beginForwarding(to: replies)
        service.serve(new)
        replies.send(.sessionBegan(environment.node.term))
        if session != nil { new.received(isInStep: true) }
    }

    // MARK: Requests

    func nextRequest(bytesMax: Int) -> ClientRequest? {
        guard !hasFailed, !isSessionEnding else { return nil }
        // Until the first login, the channel keeps the small buffer that the text protocol has given it.
        if session?.identity.maySendRequests == true {
            channel.highWaterBytes = service.environment.settings.limits.outputBufferBytes
        }
        let request: ClientRequest? = decodedRequest.take() ?? decodeRequest(bytesMax: bytesMax)
        if case .fatal? = request { hasFailed = true }
        return request
    }

    private func decodeRequest(bytesMax: Int) -> ClientRequest? {
        reader.payloadBytesMax = bytesMax
        var frame: ForwardedRequest?
        do throws(PacketError) {
            while !isSessionEnding, try reader.deliverNext({ frame = ForwardedRequest($0) }) {
                if let request = accept(frame) { return request }
            }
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

    func perform(_ command: Command) {
        session?.answer(ReplyError(.badRequest, "this command is not available in a forwarded session"))
    }

    // MARK: Control

    func pauseReading() { channel.pauseReading() }
    func resumeReading() { channel.resumeReading() }
    var transport: (any Transport)? { channel.transport }
    var repliesUnreadSinceMs: Int? { channel.outputStalledSinceMs }
    func closeWhenSent() { channel.closeWhenSent() }
    func close() { channel.close() }
}
