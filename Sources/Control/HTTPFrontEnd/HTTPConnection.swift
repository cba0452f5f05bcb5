import Authentication
import EventLoop
import HTTPProtocol
import SessionRuntime
import Telemetry

/// An HTTP connection. It handles one request at a time, each within the timeout of `ClientService.httpConnections`.
final class HTTPConnection: ChannelHandler {
    /// With more HTTP connections than this, the node closes one from the client host that has the most.
    private static let countMax = 256
    /// The lower connection limit that applies when the process is short of file descriptors and uses its reserve.
    private static let countMaxDuringShortage = 8

    let channel: Channel
    var abandon: (() -> Void)?
    private let service: ClientService
    private let host: PeerHost
    private let perform: (HTTPConnection, HTTPRequest) -> Void
    private var reader = HTTPReader()
    private var request: HTTPRequest?
    private var isStreaming = false

    init(_ service: ClientService, _ channel: Channel, perform: @escaping (HTTPConnection, HTTPRequest) -> Void) {
        (self.service, self.channel, host) = (service, channel, PeerHost(of: channel.descriptor))
        self.perform = perform
        channel.highWater = 64 << 10
    }

    func renewDeadline() {
        liftDeadline()
        guard channel.isOpen else { return }
        let most = DescriptorReserve.has(channel.descriptor) ? Self.countMaxDuringShortage : Self.countMax
        service.httpConnections.enter(self, of: host, slotsMax: most) { [channel] _ in channel.close() }
    }

    /// Disables the connection's timeout, for example during an admin command, which has its own timeouts.
    func liftDeadline() { service.httpConnections.leave(self) }

    // MARK: Requests

    func received(_ bytes: UnsafeRawBufferPointer) {
        guard !isStreaming else { return channel.close() }
        reader.append(bytes)
        proceed()
    }

    private func proceed() {
        guard request == nil, channel.acceptsWrites, !channel.isFull else { return }
        do throws(HTTPParseError) { request = try reader.next() } catch {
            channel.pauseReading()
            return answer(HTTPResponse(error.status, error: error.explanation))
        }
        guard let request else { return channel.resumeReading() }
        channel.pauseReading()
        renewDeadline()
        perform(self, request)
    }

    func answer(_ response: HTTPResponse) {
        abandon.take()?()
        let isLast = !(request?.keepsConnection ?? false)
        channel.write { response.encode(answering: request?.method ?? "GET", isLast: isLast, into: &$0) }
        renewDeadline()
        if isLast { return channel.closeWhenSent() }
        // Let other connections' pending work run before the next request.
        service.environment.loop.callback { [self] in
            request = nil
            proceed()
        }.call()
    }

    /// Sends the response header. The caller writes the body to the channel until either side closes it.
    func stream(_ response: HTTPResponse) {
        isStreaming = true
        liftDeadline()
        channel.write { response.encode(answering: "GET", isLast: true, into: &$0) }
        channel.resumeReading()
    }

    func drained() { proceed() }

    func inputEnded() {
        // With TLS, EOF can arrive together with a request. The request is still answered, and the timeout closes the connection later.
        if isStreaming { channel.close() } else if request == nil { channel.closeWhenSent() }
    }

    func ended(_ end: ChannelEnd) {
        liftDeadline()
        abandon.take()?()
    }
}

extension HTTPResponse {
    init(_ status: HTTPStatus, _ document: JSONValueTree) { self.init(status, type: "application/json", body: document.bytes + [0x0a]) }
    init(_ status: HTTPStatus, error explanation: String) { self.init(status, .object([("error", .text(explanation))])) }
}
