/// The server side of a connection from a MariaDB replica, up to the start of the binlog stream.
///
/// Greeted → (handshake response) → [auth switch requested → (response)] → accepting commands → (COM_BINLOG_DUMP) →
/// dumping → closed. After `startDump` the caller writes the stream itself, but continues to pass in the replica's
/// packets.
///
/// Supports the I/O thread of MariaDB 10.6 and later with GTIDs. The replica must not request TLS
/// (`master_ssl=0`, and from 11.4 on `master_ssl_verify_server_cert=0`).
///
/// Source: https://mariadb.com/kb/en/5-slave-registration/
package struct ReplicaSession: Sendable {
    /// An action for the code that owns the connection, which must perform actions in order.
    package enum Action: Equatable, Sendable {
        /// Write these complete packets.
        case send([UInt8])
        /// Start sending events, each framed by `PacketWriter.event`.
        case startDump(DumpRequest)
        /// Flush pending output, then close the connection.
        case disconnect(DisconnectReason)
    }

    /// The reason for closing a connection.
    package enum DisconnectReason: Equatable, Sendable, CustomStringConvertible {
        /// The replica sent COM_QUIT.
        case quit
        case accessDenied
        /// The replica's request cannot be served, and it was sent this error.
        case refused(ERRPacket)
        /// A packet cannot be parsed in the current state.
        case malformedPacket
        /// A packet has an unexpected sequence number.
        case outOfSequence

        package var description: String {
            switch self {
            case .quit: "the replica closed the connection"
            case .accessDenied: "access denied"
            case .refused(let error): "refused: \(error)"
            case .malformedPacket: "a packet that can't be read"
            case .outOfSequence: "a packet out of sequence"
            }
        }
    }

    /// Checks that `response` was computed from the user's password and `salt`, as mysql_native_password specifies.
    package typealias PasswordVerifier = @Sendable (_ user: [UInt8], _ salt: [UInt8], _ response: [UInt8]) -> Bool

    /// The largest accepted payload. Pass it to the connection's `PacketReader`.
    package static let payloadBytesMax = 64 << 10
    /// Setting `longPassword` tells the replica that MariaDB's extended capabilities are not supported.
    private static let capabilities: Capabilities = [
        .longPassword, .foundRows, .longFlag, .connectWithDatabase, .protocol41, .transactions, .secureConnection,
        .pluginAuth,
    ]
    private static let variablesMax = 64
    private static let variableBytesMax = 16 << 10

    private enum State {
        case idle
        case greeted
        case authSwitchRequested(user: [UInt8])
        case acceptingCommands
        case dumping
        case closed
    }

    private enum Command {
        static let quit: UInt8 = 0x01
        static let query: UInt8 = 0x03
        static let ping: UInt8 = 0x0e
        static let binlogDump: UInt8 = 0x12
        static let registerSlave: UInt8 = 0x15
        static let semiSyncAck: UInt8 = 0xef
    }

    private let greeting: Greeting
    private let verifyPassword: PasswordVerifier
    private let systemVariables: [String: String]
    private var userVariables: [String: String?] = [:]
    private var state = State.idle

    /// - Parameters:
    ///   - serverVersion: for example `10.11.19-MariaDB-ddbnode`. The replica chooses its queries by this version.
    ///   - salt: 20 random bytes, none of them zero.
    ///   - masterServerID: the `server_id` reported to the replica. It must differ from the replica's own.
    package init(
        serverVersion: String,
        connectionID: UInt32,
        salt: [UInt8],
        masterServerID: UInt32,
        verify: @escaping PasswordVerifier
    ) {
        // Replicas older than MariaDB 11 expect the `5.5.5-` prefix on server versions 10 and later.
        greeting = Greeting(
            serverVersion: "5.5.5-\(serverVersion)",
            connectionID: connectionID,
            salt: salt,
            capabilities: Self.capabilities
        )
        self.verifyPassword = verify
        systemVariables = [
            "server_id": String(masterServerID),
            "version": serverVersion,
            "binlog_checksum": "CRC32",
            "gtid_domain_id": "0",
            "rpl_semi_sync_master_enabled": "OFF",
        ]
    }

    package var isAuthenticated: Bool {
        switch state {
        case .idle, .greeted, .authSwitchRequested, .closed: false
        case .acceptingCommands, .dumping: true
        }
    }

    /// Sends the greeting. Call this once the replica has connected.
    package mutating func started() -> [Action] {
        guard case .idle = state else { preconditionFailure("started() is called once") }
        state = .greeted
        return [.send(PacketWriter.framed(greeting.payload, sequence: 0))]
    }

    /// Handles a packet from the replica. `now` is Unix time in seconds.
    package mutating func received(payload: UnsafeRawBufferPointer, sequence: UInt8, now: Int64) -> [Action] {
        switch state {
        case .idle: preconditionFailure("started() comes first")
        case .closed: return []
        case .greeted: return requireSequence(sequence, 1) { $0.receivedHandshake(payload) }
        case .authSwitchRequested(let user):
            return requireSequence(sequence, 3) { $0.authenticate(user: user, response: [UInt8](payload), sequence: 4) }
        case .acceptingCommands: return requireSequence(sequence, 0) { $0.receivedCommand(payload, now: now) }
        case .dumping: return receivedWhileDumping(payload)
        }
    }

    private mutating func requireSequence(_ sequence: UInt8, _ expected: UInt8, _ body: (inout Self) -> [Action])
        -> [Action]
    {
        sequence == expected ? body(&self) : closeSession(.outOfSequence)
    }

    private mutating func closeSession(_ problem: DisconnectReason, after reply: [Action] = []) -> [Action] {
        state = .closed
        userVariables = [:]
        return reply + [.disconnect(problem)]
    }

    // MARK: Authentication

    private mutating func receivedHandshake(_ payload: UnsafeRawBufferPointer) -> [Action] {
        guard let response = try? HandshakeResponse(payload: payload) else { return closeSession(.malformedPacket) }
        guard response.plugin.map({ $0.elementsEqual(Greeting.authPluginName.utf8) }) ?? true else {
            state = .authSwitchRequested(user: response.user)
            return [
                .send(
                    PacketWriter.framed(
                        AuthSwitch(plugin: Greeting.authPluginName, data: greeting.salt + [0]).payload,
                        sequence: 2
                    )
                )
            ]
        }
        return authenticate(user: response.user, response: response.authResponse, sequence: 2)
    }

    private mutating func authenticate(user: [UInt8], response: [UInt8], sequence: UInt8) -> [Action] {
        guard verifyPassword(user, greeting.salt, response) else {
            let name = String(decoding: user.prefix(80), as: UTF8.self)
            let error = ERRPacket(
                code: 1045,
                state: "28000",
                message: "Access denied for user '\(name)': the password is wrong"
            )
            return closeSession(.accessDenied, after: [.send(PacketWriter.framed(error.payload, sequence: sequence))])
        }
        state = .acceptingCommands
        return [.send(PacketWriter.framed(OKPacket().payload, sequence: sequence))]
    }

    // MARK: Commands

    private static let sendOK = Action.send(PacketWriter.framed(OKPacket().payload, sequence: 1))

    private static func sendError(_ code: UInt16, _ state: String, _ message: String) -> Action {
        .send(PacketWriter.framed(ERRPacket(code: code, state: state, message: message).payload, sequence: 1))
    }

    private mutating func receivedCommand(_ payload: UnsafeRawBufferPointer, now: Int64) -> [Action] {
        guard let command = payload.first else { return closeSession(.malformedPacket) }
        let body = UnsafeRawBufferPointer(rebasing: payload[1...])
        switch command {
        case Command.quit: return closeSession(.quit)
        case Command.ping: return [Self.sendOK]
        case Command.query: return [answer(to: String(decoding: body, as: UTF8.self), now: now)]
        case Command.registerSlave: return receivedRegisterSlave(body)
        case Command.binlogDump: return receivedBinlogDump(body)
        default:
            return [Self.sendError(1047, "08S01", "Unknown command \(command): this endpoint serves replicas only")]
        }
    }

    /// Validates and discards COM_REGISTER_SLAVE. Its fields serve only SHOW SLAVE HOSTS, and the dump request repeats
    /// the server ID.
    private mutating func receivedRegisterSlave(_ body: UnsafeRawBufferPointer) -> [Action] {
        var reader = PayloadReader(body)
        do {
            _ = try reader.integer(UInt32.self)
            for _ in ["host", "user", "password"] { _ = try reader.shortString() }
            // Port, rank and master ID.
            _ = try reader.bytes(2 + 4 + 4)
        } catch {
            return closeSession(.malformedPacket)
        }
        return [Self.sendOK]
    }

    private mutating func receivedBinlogDump(_ body: UnsafeRawBufferPointer) -> [Action] {
        var reader = PayloadReader(body)
        guard (try? reader.bytes(4)) != nil, let flags = try? reader.integer(UInt16.self),
            let server = try? reader.integer(UInt32.self)
        else { return closeSession(.malformedPacket) }
        do {
            let request = try DumpRequest(
                flags: flags,
                replicaServerID: server,
                nextSequence: 1,
                variables: userVariables
            )
            state = .dumping
            return [.startDump(request)]
        } catch {
            return closeSession(.refused(error), after: [.send(PacketWriter.framed(error.payload, sequence: 1))])
        }
    }

    /// Semi-sync acknowledgements are ignored, because everything sent to this replica is already committed.
    private mutating func receivedWhileDumping(_ payload: UnsafeRawBufferPointer) -> [Action] {
        switch payload.first {
        case Command.semiSyncAck: []
        case Command.quit: closeSession(.quit)
        default: closeSession(.malformedPacket)
        }
    }

    // MARK: Queries

    private mutating func answer(to text: String, now: Int64) -> Action {
        switch ReplicaQuery(text) {
        case .unixTimestamp:
            return Self.sendRow(["UNIX_TIMESTAMP()"], [String(now)])
        case .select(let expression, let column):
            do { return Self.sendRow([column], [try value(of: expression)]) } catch {
                return Self.sendUnknownVariableError(error.name)
            }
        case .showVariable(let name):
            let rows = systemVariables[name].map { [[Array(name.utf8), Array($0.utf8)]] } ?? []
            return Self.sendRows(["Variable_name", "Value"], rows)
        case .set(let assignments):
            return assignUserVariables(assignments)
        case .setNames:
            return Self.sendOK
        case .unknown:
            return Self.sendError(1064, "42000", "This endpoint serves replicas only, not: \(text.prefix(120))")
        }
    }

    private mutating func assignUserVariables(_ assignments: [ReplicaQuery.Assignment]) -> Action {
        for assignment in assignments {
            do {
                let value = try value(of: assignment.value)
                let isNew = userVariables[assignment.name] == nil
                let byteCount: Int = value?.utf8.count ?? 0
                guard !isNew || userVariables.count < Self.variablesMax, byteCount <= Self.variableBytesMax else {
                    return Self.sendError(
                        1041,
                        "HY000",
                        "Too many or too large user variables: this endpoint serves replicas only"
                    )
                }
                userVariables[assignment.name] = .some(value)
            } catch {
                return Self.sendUnknownVariableError(error.name)
            }
        }
        return Self.sendOK
    }

    private struct UnknownVariable: Error { let name: String }

    private func value(of expression: ReplicaQuery.Expression) throws(UnknownVariable) -> String? {
        switch expression {
        case .literal(let text): return text
        case .userVariable(let name): return userVariables[name] ?? nil
        case .systemVariable(let name):
            guard let value = systemVariables[name] else { throw UnknownVariable(name: name) }
            return value
        }
    }

    private static func sendUnknownVariableError(_ name: String) -> Action {
        sendError(1193, "HY000", "Unknown system variable '\(name.prefix(80))'")
    }

    private static func sendRow(_ columns: [String], _ values: [String?]) -> Action {
        sendRows(columns, [values.map { $0.map { Array($0.utf8) } }])
    }

    private static func sendRows(_ columns: [String], _ rows: [[[UInt8]?]]) -> Action {
        var sequence: UInt8 = 1
        return .send(TextResultSet(columns: columns, rows: rows).framed(sequence: &sequence))
    }
}
