import ClusterModel
import EventLoop
import Glibc
import MySQLProtocol
import SystemIO

/// Performs one login without libmariadb, for a client that answers the challenges itself or an account known only by
/// its password hash.
final class PacketLogin: ChannelHandler {
    private static let capabilities: Capabilities = [
        .longFlag, .protocol41, .transactions, .secureConnection, .multiResults, .preparedMultiResults, .pluginAuth,
        .connectAttributes, .lengthEncodedAuth, .expiredPasswords, .sessionTracking, .deprecateEOF, .progress,
        .bulkOperations, .extendedMetadata, .cachedMetadata,
    ]

    private let loop: EventLoop
    private let target: DatabaseTarget
    private weak var relay: (any LoginRelay)?
    private let isRelayed: Bool
    private var exchange: LoginExchange
    private var packets = PacketReader(payloadBytesMax: 1 << 20)
    private var channel: Channel?
    private var dialer: Dialer?
    private var done: ((Result<AuthenticatedSocket, DatabaseError>) -> Void)?
    private(set) var relayedExchange = RelayedExchange()
    private var answeredChallenge: [UInt8]?

    /// `done` is called once, possibly before `start()` returns, unless `cancel()` comes first.
    init(
        _ loop: EventLoop,
        _ target: DatabaseTarget,
        _ relay: (any LoginRelay)?,
        done: @escaping (Result<AuthenticatedSocket, DatabaseError>) -> Void
    ) {
        self.loop = loop
        self.target = target
        self.relay = relay
        self.done = done
        isRelayed = relay != nil
        var capabilities = Self.capabilities
        if target.allowsMultiStatements { capabilities.insert(.multiStatements) }
        if target.account.options.countsFoundRows { capabilities.insert(.foundRows) }
        if target.account.options.allowsLocalInfile { capabilities.insert(.localFiles) }
        var response = HandshakeResponse(capabilities: capabilities, user: Array(target.account.user.utf8))
        response.collation = 45
        response.plugin = Array(LoginExchange.unknownPlugin.utf8)
        response.attributes = relay?.connectionAttributes ?? []
        if target.account.negotiatedTLS != nil, target.tlsTransportFactory != nil { response.capabilities.insert(.tls) }
        exchange = LoginExchange(response)
    }

    func start() {
        switch target.endpoint {
        case .socket(let path):
            do throws(SystemError) { startChannel(try LocalSocket.connect(path)) } catch {
                finish(.failure(.unreachable(path, error.reason)))
            }
        case .tcp(let host, let port):
            dialer = Dialer(loop, for: self, host: host, port: port, .current, timeoutMs: target.connectTimeoutMs) {
                this,
                result in
                this.dialer = nil
                switch result {
                case .success(let descriptor): this.startChannel(descriptor)
                case .failure(let error): this.finish(.failure(.unreachable("\(host):\(port)", error.reason)))
                }
            }
        }
    }

    private func startChannel(_ descriptor: Int32) {
        let channel = Channel(loop, descriptor)
        do throws(SystemError) { try channel.start(self) } catch {
            return finish(.failure(.socketWatchFailed(error.description)))
        }
        self.channel = channel
    }

    // MARK: Server packets

    func received(_ bytes: UnsafeRawBufferPointer) {
        packets.append(bytes)
        do throws(PacketError) {
            while done != nil, let action = try packets.next({ exchange.received($0, sequence: $1) }) {
                perform(action)
            }
        } catch {
            finish(.failure(.malformedReply))
        }
    }

    private func perform(_ action: LoginExchange.Action) {
        switch action {
        case .send(let bytes): answerGreeting(bytes)
        case .upgradeToTLS(let tlsRequest, let bytes): startTLS(after: tlsRequest, bytes)
        case .authChallenge(let question): answerChallenge(question)
        case .accepted(let status): finishAcceptedLogin(status)
        case .refused(let error): finish(.failure(DatabaseError(error)))
        case .unintelligible: finish(.failure(.malformedReply))
        }
    }

    /// The PROXY header goes in one write with the answer. The server may refuse the header's address and close the
    /// connection, and a later write would then fail before the refusal is read.
    private func answerGreeting(_ bytes: [UInt8]) { channel?.write((target.proxyHeader ?? []) + bytes) }

    private func startTLS(after tlsRequest: [UInt8], _ bytes: [UInt8]) {
        guard let agreement = target.account.negotiatedTLS, let secure = target.tlsTransportFactory else {
            return finish(.failure(.malformedReply))
        }
        answerGreeting(tlsRequest)
        do throws(TransportError) { channel?.startTLS(by: try secure(agreement)) } catch {
            return finish(.failure(.tlsFailed("\(error)")))
        }
        channel?.write(bytes)
    }

    private func answerChallenge(_ question: [UInt8]) {
        let wanted = question.withUnsafeBytes { AuthSwitch(payload: $0) }
        // An account with two passwords repeats its challenge, but some drivers answer only one.
        if isRelayed, question == answeredChallenge {
            return channel?.write(exchange.frameAuthResponse(relayedExchange.clientResponse)) ?? ()
        }
        answeredChallenge = wanted?.plugin == NativePassword.plugin ? question : nil
        if let wanted {
            relayedExchange = RelayedExchange(
                plugin: wanted.plugin,
                salt: Array(wanted.data.prefix(Greeting.saltBytes))
            )
        }
        guard !isRelayed else {
            guard let relay else { return finish(.failure(.clientGone)) }
            return relay.forwardChallenge(question) { [weak self] answer in
                guard let self, self.done != nil else { return }
                guard let answer else { return self.finish(.failure(.clientGone)) }
                if wanted != nil { self.relayedExchange.clientResponse = answer }
                self.channel?.write(self.exchange.frameAuthResponse(answer))
            }
        }
        guard wanted?.plugin == NativePassword.plugin, let once = target.account.passwordHash else {
            return finish(.failure(.cannotRepeatLogin))
        }
        channel?.write(exchange.frameAuthResponse(NativePassword.challengeResponse(once, salt: relayedExchange.salt)))
    }

    private func finishAcceptedLogin(_ status: ServerStatus) {
        guard let greeting = exchange.greeting, greeting.capabilities.contains(.deprecateEOF) else {
            return finish(.failure(.serverTooOld))
        }
        guard let connection = channel?.detachConnection() else { return finish(.failure(.connectionLost)) }
        channel = nil
        let version = greeting.version.hasPrefix("5.5.5-") ? String(greeting.version.dropFirst(6)) : greeting.version
        finish(
            .success(
                AuthenticatedSocket(
                    connection: connection,
                    connectionID: UInt(greeting.connectionID),
                    serverVersion: version,
                    status: status
                )
            )
        )
    }

    func outputDrained() {}
    func inputEnded() { finish(.failure(.connectionLost)) }
    func channelClosed(_ end: ChannelCloseReason) {
        if case .tlsFailed(let error) = end { return finish(.failure(.tlsFailed("\(error)"))) }
        finish(.failure(.connectionLost))
    }

    private func finish(_ result: Result<AuthenticatedSocket, DatabaseError>) {
        let done = self.done
        self.done = nil
        channel?.close()
        channel = nil
        done?(result)
    }

    /// Aborts the login without calling `done`.
    func cancel() {
        done = nil
        dialer?.cancel()
        channel?.close()
        channel = nil
    }
}
