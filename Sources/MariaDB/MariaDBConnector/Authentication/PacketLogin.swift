import ClusterModel
import EventLoop
import Glibc
import MySQLProtocol
import SystemIO

/// Performs one login without libmariadb, for a client that answers the challenges itself or an account known only by its password hash.
final class PacketLogin: ChannelHandler {
    private static let capabilities: Capabilities = [
        .longFlag, .protocol41, .transactions, .secureConnection, .multiResults, .preparedMultiResults, .pluginAuth, .connectAttributes,
        .lengthEncodedAuth, .expiredPasswords, .sessionTracking, .deprecateEOF, .progress, .bulkOperations, .extendedMetadata, .cachedMetadata,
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
    private(set) var shown = RelayedAnswer()

    /// `done` is called once, possibly before `start()` returns, unless `cancel()` comes first.
    init(
        _ loop: EventLoop, _ target: DatabaseTarget, _ relay: (any LoginRelay)?, done: @escaping (Result<AuthenticatedSocket, DatabaseError>) -> Void
    ) {
        (self.loop, self.target, self.relay, self.done) = (loop, target, relay, done)
        isRelayed = relay != nil
        var capabilities = Self.capabilities
        if target.multiStatements { capabilities.insert(.multiStatements) }
        if target.account.options.countsFoundRows { capabilities.insert(.foundRows) }
        if target.account.options.sendsFiles { capabilities.insert(.localFiles) }
        var response = HandshakeResponse(capabilities: capabilities, user: Array(target.account.user.utf8))
        response.collation = 45
        response.plugin = Array(LoginExchange.unknownPlugin.utf8)
        response.attributes = relay?.attributes ?? []
        if target.account.agreement != nil, target.secure != nil { response.capabilities.insert(.tls) }
        exchange = LoginExchange(response)
    }

    func start() {
        switch target.endpoint {
        case .socket(let path):
            do throws(SystemError) { connected(try LocalSocket.connect(path)) } catch { finish(.failure(.unreachable(path, error.reason))) }
        case .tcp(let host, let port):
            dialer = Dialer(loop, for: self, host: host, port: port, timeoutMs: target.connectTimeoutMs) { this, result in
                this.dialer = nil
                switch result {
                case .success(let descriptor): this.connected(descriptor)
                case .failure(let error): this.finish(.failure(.unreachable("\(host):\(port)", error.reason)))
                }
            }
        }
    }

    private func connected(_ descriptor: Int32) {
        let channel = Channel(loop, descriptor)
        do throws(SystemError) { try channel.start(self) } catch { return finish(.failure(.notWatched(error.description))) }
        self.channel = channel
        if let header = target.proxyHeader { channel.write(header) }
    }

    // MARK: Server packets

    func received(_ bytes: UnsafeRawBufferPointer) {
        packets.append(bytes)
        do throws(PacketError) {
            while done != nil, let action = try packets.next({ exchange.received($0, sequence: $1) }) { perform(action) }
        } catch {
            finish(.failure(.malformed))
        }
    }

    private func perform(_ action: LoginExchange.Action) {
        switch action {
        case .send(let bytes): channel?.write(bytes)
        case .sendSecurely(let tlsRequest, let bytes): secure(after: tlsRequest, bytes)
        case .ask(let question): ask(question)
        case .accepted(let status): accepted(status)
        case .refused(let error): finish(.failure(DatabaseError(error)))
        case .unintelligible: finish(.failure(.malformed))
        }
    }

    private func secure(after tlsRequest: [UInt8], _ bytes: [UInt8]) {
        guard let agreement = target.account.agreement, let secure = target.secure else { return finish(.failure(.malformed)) }
        channel?.write(tlsRequest)
        do throws(TransportError) { channel?.secure(by: try secure(agreement)) } catch { return finish(.failure(.notEncrypted("\(error)"))) }
        channel?.write(bytes)
    }

    private func ask(_ question: [UInt8]) {
        let wanted = question.withUnsafeBytes { AuthSwitch(payload: $0) }
        if let wanted { shown = RelayedAnswer(plugin: wanted.plugin, salt: Array(wanted.data.prefix(Greeting.saltBytes))) }
        guard !isRelayed else {
            guard let relay else { return finish(.failure(.clientGone)) }
            return relay.ask(question) { [weak self] answer in
                guard let self, self.done != nil else { return }
                guard let answer else { return self.finish(.failure(.clientGone)) }
                if wanted != nil { self.shown.answer = answer }
                self.channel?.write(self.exchange.answer(answer))
            }
        }
        guard wanted?.plugin == NativePassword.plugin, let once = target.account.passwordHash else { return finish(.failure(.cannotRepeatLogin)) }
        channel?.write(exchange.answer(NativePassword.answer(once, salt: shown.salt)))
    }

    private func accepted(_ status: ServerStatus) {
        guard let greeting = exchange.greeting, greeting.capabilities.contains(.deprecateEOF) else { return finish(.failure(.tooOld)) }
        guard let connection = channel?.detachConnection() else { return finish(.failure(.lost)) }
        channel = nil
        let version = greeting.version.hasPrefix("5.5.5-") ? String(greeting.version.dropFirst(6)) : greeting.version
        finish(
            .success(AuthenticatedSocket(connection: connection, connectionID: UInt(greeting.connectionID), serverVersion: version, status: status)))
    }

    func drained() {}
    func inputEnded() { finish(.failure(.lost)) }
    func ended(_ end: ChannelEnd) {
        if case .insecure(let error) = end { return finish(.failure(.notEncrypted("\(error)"))) }
        finish(.failure(.lost))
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
