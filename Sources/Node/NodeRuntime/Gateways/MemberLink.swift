import ClusterModel
import EventLoop
import PeerProtocol
import SystemIO
import TLS

/// A gateway's link to one address. It connects again until it is stopped.
@LoopActor final class MemberLink {
    enum Event {
        case dialed
        case message(GatewayMessage)
        /// The reason is a phrase that follows the address.
        case ended(String)
    }

    static let closedByNode: String = "has closed the connection"
    private static let connectTimeoutMs: Int = 1500
    private static let oldRelease: String =
        "runs a release that is too old for this gateway: " + DDBVersion.upgradeAdvice

    private let loop: EventLoop
    private let address: NodeAddress
    private let encryption: Encryption
    private let report: @LoopActor () -> GatewayMessage.Report
    private let onEvent: @LoopActor (Event) -> Void
    private var dialer: Dialer?
    private var channel: GatewayChannel?
    private var timer: TimerID?
    private var backoff: Backoff = Backoff(initialMs: 20, maxMs: 500)
    /// After a failed handshake, one connection without the key asks the node for the reason. It is never used for
    /// anything else.
    private var asksForReason: Bool = false

    init(
        _ loop: EventLoop,
        _ address: NodeAddress,
        _ encryption: Encryption,
        report: @escaping @LoopActor () -> GatewayMessage.Report,
        onEvent: @escaping @LoopActor (Event) -> Void
    ) {
        self.loop = loop
        self.address = address
        self.encryption = encryption
        self.report = report
        self.onEvent = onEvent
    }

    func start() {
        onEvent(.dialed)
        dialer = Dialer(loop, for: self, host: address.host, port: address.port, timeoutMs: Self.connectTimeoutMs) {
            this,
            result in
            this.dialer = nil
            do { try this.begin(Channel(this.loop, try result.get())) } catch {
                this.restart(because: "is unreachable (\(error))")
            }
        }
    }

    private func begin(_ socket: Channel) throws {
        let link: GatewayChannel = GatewayChannel(socket) { [weak self] in self?.handle($0) }
        try socket.start(link)
        channel = link
        if asksForReason {
            socket.startTLS(by: try TLSContext.forOutgoingToServer().makeTransport())
        } else {
            encryption.startTLS(socket, to: "\(address)")
        }
        socket.write(Array(".gateway-link \(GatewayMessage.version)\n".utf8))
        send(.report(report()))
    }

    private func handle(_ event: GatewayChannel.Event) {
        switch event {
        case .message where asksForReason: restart(because: "has no cluster secret, and this gateway has a key")
        case .message(let message):
            if case .heartbeat = message { backoff.reset() }
            onEvent(.message(message))
        case .refused(let line):
            let words: [Substring] = line.split(separator: " ", maxSplits: 3)
            restart(
                because: words.dropFirst().first == "UNKNOWN-COMMAND"
                    ? Self.oldRelease : "refuses this gateway: \(words.last ?? "")"
            )
        case .earlyRelease: restart(because: Self.oldRelease)
        case .closed(.tlsFailed):
            restart(because: asksForReason ? "does not accept the gateway's key, or runs a release before 0.3.0" : nil)
        case .closed: restart(because: Self.closedByNode)
        }
    }

    func send(_ message: GatewayMessage) { if !asksForReason { channel?.send(message) } }

    /// - Parameter reason: nil if only the node can give it.
    func restart(because reason: String?) {
        stop()
        asksForReason = reason == nil
        timer = loop.after(milliseconds: reason == nil ? 0 : backoff.next()) { [weak self] in self?.start() }
        if let reason { onEvent(.ended(reason)) }
    }

    func stop() {
        loop.cancel(timer.take())
        dialer.take()?.cancel()
        channel.take()?.close()
    }
}
