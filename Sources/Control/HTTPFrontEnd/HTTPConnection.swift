import Authentication
import EventLoop
import HTTPProtocol
import JSONCoding
import NodeConfig
import SessionRuntime
import SystemIO
import TLS
import Telemetry

/// An HTTP connection. It handles one request at a time, each within the timeout of `ClientService.httpConnections`.
final class HTTPConnection: ChannelHandler {
    /// With more HTTP connections than this, the node closes one from the client host that has the most.
    private static let connectionsMax = 256
    /// The lower connection limit that applies when the process is short of file descriptors and uses its reserve.
    private static let connectionsMaxDuringShortage = 8

    let channel: Channel
    var cancelCurrentRequest: (() -> Void)?
    private let service: ClientService
    private let peerHost: PeerHost
    private let requestHandler: (HTTPConnection, HTTPRequest) -> Void
    private var reader = HTTPReader()
    private var request: HTTPRequest?
    private var isStreaming = false

    init(_ service: ClientService, _ channel: Channel, perform: @escaping (HTTPConnection, HTTPRequest) -> Void) {
        self.service = service
        self.channel = channel
        peerHost = PeerHost(of: channel.descriptor)
        self.requestHandler = perform
        channel.highWaterBytes = 64 << 10
    }

    static func listen(
        _ bound: Listener.BoundSocket,
        _ service: ClientService,
        perform: @escaping (HTTPConnection, HTTPRequest) -> Void
    )
        throws(SystemError)
    {
        let accept: (Int32) -> Void = { descriptor in
            let channel: Channel = Channel(service.environment.loop, descriptor)
            channel.makeTLSTransport = { service.environment.sharedState.encryption.makeIncomingTransport() }
            let connection: HTTPConnection = HTTPConnection(service, channel, perform: perform)
            do throws(SystemError) { try channel.start(connection) } catch {
                return service.environment.reportShortage(of: .descriptors)
            }
            connection.renewDeadline()
        }
        _ = try Listener(service.environment.loop, bound, accepted: accept) { _ in
            service.environment.reportShortage(of: .descriptors)
        }
    }

    func renewDeadline() {
        clearDeadline()
        guard channel.isOpen else { return }
        let most =
            DescriptorReserve.isReserved(channel.descriptor) ? Self.connectionsMaxDuringShortage : Self.connectionsMax
        service.httpConnections.register(self, of: peerHost, slotsMax: most) { [channel] _ in channel.close() }
    }

    /// Disables the connection's timeout, for example during an admin command, which has its own timeouts.
    func clearDeadline() { service.httpConnections.unregister(self) }

    // MARK: Requests

    func received(_ bytes: UnsafeRawBufferPointer) {
        guard !isStreaming else { return channel.close() }
        reader.append(bytes)
        processNextRequest()
    }

    private func processNextRequest() {
        guard request == nil, channel.acceptsWrites, !channel.isOutputFull else { return }
        do throws(HTTPParseError) { request = try reader.next() } catch {
            channel.pauseReading()
            return sendResponse(HTTPResponse(error.status, error: error.explanation))
        }
        guard let request else { return channel.resumeReading() }
        channel.pauseReading()
        renewDeadline()
        let encryption: Encryption = service.environment.sharedState.encryption
        guard encryption.meetsTLSRequirement(channel) || isPlainProbe(request) else {
            return sendResponse(
                HTTPResponse(
                    .forbidden,
                    error: "this node accepts only TLS connections (tls.clients is \"require\"): use https"
                )
            )
        }
        if encryption.isCertificateRevoked(channel.transport) { channel.close() } else { requestHandler(self, request) }
    }

    /// `/` is the dashboard for a browser, whose login must not be typed into a page that came without TLS.
    private func isPlainProbe(_ request: HTTPRequest) -> Bool {
        service.environment.settings.http.allowsPlainProbes
            && (request.path == "/metrics" || Probe(path: request.path) != nil)
            && request.headers["accept"]?.contains("text/html") != true
    }

    func sendResponse(_ response: HTTPResponse) {
        cancelCurrentRequest.take()?()
        let isLast = !(request?.isKeepAlive ?? false)
        channel.write { response.encode(answering: request?.method ?? "GET", isLast: isLast, into: &$0) }
        renewDeadline()
        if isLast { return channel.closeWhenSent() }
        // Let other connections' pending work run before the next request.
        service.environment.loop.makeCallback { [self] in
            request = nil
            processNextRequest()
        }.call()
    }

    /// Sends the response header. The caller writes the body to the channel until either side closes it.
    func beginStreaming(_ response: HTTPResponse) {
        isStreaming = true
        clearDeadline()
        channel.write { response.encode(answering: "GET", isLast: true, into: &$0) }
        channel.resumeReading()
    }

    func outputDrained() { processNextRequest() }

    func inputEnded() {
        // With TLS, EOF can arrive together with a request. The request is still answered, and the timeout closes the
        // connection later.
        if isStreaming { channel.close() } else if request == nil { channel.closeWhenSent() }
    }

    func channelClosed(_ end: ChannelCloseReason) {
        clearDeadline()
        cancelCurrentRequest.take()?()
    }
}

extension HTTPResponse {
    init(_ status: HTTPStatus, _ document: JSON) {
        self.init(status, type: "application/json", body: document.encodedBytes + [0x0a])
    }
    init(_ status: HTTPStatus, error explanation: String) {
        self.init(status, .object([("error", .text(explanation))]))
    }
}
