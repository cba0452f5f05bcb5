import Authentication
import ClusterModel
import EventLoop
import NodeConfig
import PeerProtocol
import SessionRuntime
import TLS
import TextProtocol

/// One client connection of the text protocol. It decodes lines into requests, and encodes replies as lines or JSON.
final class TextFrontEnd: ChannelHandler, FrontEnd {
    /// An output buffer this small is not charged to the shared output budget, so clients that never log in or read
    /// cannot exhaust that budget.
    private static let outputBytesMaxBeforeLogin = 8 << 10

    private let outputBytesMax: Int
    private let acceptor: TextAcceptor
    private let channel: Channel
    private let replies: TextReplies
    private var reader = RequestReader(lineBytesMax: 0)
    private var hasReceivedRequest = false
    private(set) lazy var session = acceptor.service.newSession(self, replies)

    init(_ door: TextAcceptor, _ channel: Channel) {
        self.acceptor = door
        self.channel = channel
        replies = TextReplies(channel)
        outputBytesMax = door.service.environment.settings.limits.outputBufferBytes
        channel.outputBudget = door.service.environment.sharedState.outputBudget
    }

    // MARK: The channel

    func received(_ bytes: UnsafeRawBufferPointer) {
        let isInStep = reader.isBetweenRequests && channel.unsentBytes == 0
        reader.append(bytes)
        session.received(isInStep: isInStep)
    }

    func inputEnded() {
        session.inputEnded()
        // The client may have half-closed and still wait for its replies. If it has disconnected, its running statement
        // is ended.
        if channel.isOpen { channel.closeWhenPeerIsGone() }
    }

    func outputDrained() { session.sendBufferDrained() }
    func channelClosed(_ end: ChannelCloseReason) { session.connectionEnded() }

    // MARK: Requests

    func nextRequest(bytesMax: Int) -> ClientRequest? {
        reader.lineBytesMax = bytesMax
        let request = reader.next()
        if let request, let refusal = enforceTLSPolicy(of: request) { return refusal }
        channel.highWaterBytes = session.identity.maySendRequests ? outputBytesMax : Self.outputBytesMaxBeforeLogin
        switch request {
        case .command(.link(let version)):
            handOverNodeConnection { $0.acceptReplicationLink($1, version: version, rest: $2) }
        case .command(.peer(let version)):
            handOverNodeConnection { $0.acceptPeerConnection($1, version: version, rest: $2) }
        case .command(.gatewayLink(let version)):
            handOverNodeConnection { $0.acceptGatewayLink($1, version: version, rest: $2) }
        case let request?: return ClientRequest(request)
        case nil: break
        }
        return nil
    }

    /// Returns a fatal error if the connection violates the TLS policy. On a client's first request, it also calls
    /// `authorizeByTransport`.
    private func enforceTLSPolicy(of request: Request) -> ClientRequest? {
        if request.isFromGateway {
            // A greeting on a client's connection would carry that client's login or privileges into the gateway's
            // session.
            defer { hasReceivedRequest = true }
            return !hasReceivedRequest && acceptor.service.environment.sharedState.encryption.allowsGateway(channel)
                ? nil : .fatal(.gatewayKeyRequired)
        }
        if channel.transport?.gatewayKeyID != nil { return .fatal(.gatewayOnlyForwards) }
        if case .command(.forwarded) = request,
            !acceptor.service.environment.sharedState.encryption.allowsNodeConnection(channel)
        {
            return .fatal(.tlsRequiredForNodes)
        }
        guard !hasReceivedRequest else { return nil }
        hasReceivedRequest = true
        guard request.isFromClient else { return nil }
        authorizeByTransport()
        return acceptor.service.environment.sharedState.encryption.meetsTLSRequirement(channel)
            ? nil : .fatal(.tlsRequiredForClients)
    }

    /// Grants full access for an operator's certificate or the cluster's secret. A client with the secret could copy
    /// all data as a node does anyway.
    private func authorizeByTransport() {
        guard let transport = channel.transport else { return }
        if transport.isPeerClusterNode { return session.identity.authMethod = .clusterSecret }
        guard let name = transport.peerCommonName, acceptor.service.environment.settings.tls.isOperator(name) else {
            return
        }
        session.identity.authMethod = .certificate(name)
    }

    /// Moves a connection from another node off this client loop and onto the node's main event loop.
    private func handOverNodeConnection(
        _ take: @escaping @LoopActor @Sendable (any PeerConnectionHandler, Connection, [UInt8]) -> Void
    ) {
        guard let nodes = acceptor.peerHandler else { return channel.close() }
        let rest = reader.drainRemainingBytes()
        session.connectionEnded()
        guard let connection = channel.detachConnection() else { return }
        LoopActor.post { take(nodes, connection, rest) }
    }

    func requestAtEndOfInput() -> ClientRequest? {
        reader.finishInput().map { enforceTLSPolicy(of: $0) ?? ClientRequest($0) }
    }
    var unreadBytes: Int { reader.unreadBytes }

    func dropIncompleteRequest() -> Bool { reader.discardPartialRequest() }

    func perform(_ command: Command) {
        switch command {
        case .format(let format):
            replies.writer.format = format
            session.answer(.format(format))
        case .forwarded(let slave, let version):
            acceptor.service.acceptForwarding(of: session, from: .slave(slave), version: version, over: channel)
        case .gatewaySession(let instance, let version):
            acceptor.service.acceptForwarding(
                of: session,
                from: .gateway(instance: instance),
                version: version,
                over: channel
            )
        default: session.answer(ReplyError(.badRequest, "this command is not available here"))
        }
    }

    // MARK: Control

    func pauseReading() { channel.pauseReading() }
    func resumeReading() { channel.resumeReading() }
    var host: PeerHost { PeerHost(of: channel.descriptor) }
    var remoteAddress: String? { PeerHost.remoteAddress(of: channel.descriptor) }
    var transport: (any Transport)? { channel.transport }
    var repliesUnreadSinceMs: Int? { channel.outputStalledSinceMs }
    func closeWhenSent() { channel.closeWhenSent() }
    func close() { channel.close() }
}

extension Request {
    fileprivate var isFromGateway: Bool {
        switch self {
        case .command(.gatewayLink), .command(.gatewaySession): true
        case .command, .sql, .malformed, .fatal: false
        }
    }

    /// False for the requests of other nodes, which have their own admission rules.
    fileprivate var isFromClient: Bool {
        switch self {
        case .command(.link), .command(.peer), .command(.forwarded): false
        case .command, .sql, .malformed, .fatal: true
        }
    }
}

extension ClientRequest {
    fileprivate init(_ request: Request) {
        switch request {
        case .sql(let sql): self = .sql(sql)
        case .command(let command): self = .command(command)
        case .malformed(let code, let message): self = .malformed(ReplyError(code, message))
        case .fatal(let code, let message): self = .fatal(ReplyError(code, message))
        }
    }
}
