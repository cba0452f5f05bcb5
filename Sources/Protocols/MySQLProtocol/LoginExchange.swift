package import ClusterModel

/// The fields that a client reads from the server's initial handshake packet.
package struct ServerGreeting: Sendable, Equatable {
    package var version: String
    package var connectionID: UInt32
    package var capabilities: Capabilities

    package init(payload: UnsafeRawBufferPointer) throws(TruncatedPayloadError) {
        var reader = PayloadReader(payload)
        guard try reader.integer(UInt8.self) == 10 else { throw TruncatedPayloadError() }
        version = String(decoding: try reader.nulTerminated(), as: UTF8.self)
        connectionID = try reader.integer(UInt32.self)
        _ = try reader.bytes(8 + 1)
        let low = try reader.integer(UInt16.self)
        // The character set and the status flags lie between the two halves of the capabilities.
        _ = try reader.bytes(3)
        let high = try reader.integer(UInt16.self)
        _ = try reader.bytes(1 + 6)
        let own = try reader.integer(UInt32.self)
        let isMariaDB = low & UInt16(Capabilities.longPassword.rawValue) == 0
        capabilities = Capabilities(rawValue: UInt64(low) | UInt64(high) << 16 | (isMariaDB ? UInt64(own) << 32 : 0))
    }
}

/// The client side of authentication, up to the server's verdict.
///
/// Greeted → (response) → as many challenge-response rounds as the account's plugin needs → accepted or refused.
///
/// Source: https://mariadb.com/kb/en/connection/
package struct LoginExchange: Sendable {
    package enum Action: Sendable, Equatable {
        case send([UInt8])
        /// Send the first packet in plaintext, perform the TLS handshake, then send the second.
        case upgradeToTLS([UInt8], [UInt8])
        /// The server sent an `AuthSwitch` request or more plugin data. Respond with `frameAuthResponse`.
        case authChallenge([UInt8])
        case accepted(ServerStatus)
        case refused(ERRPacket)
        case unintelligible
    }

    /// A plugin name that no server knows. It forces a switch to the account's own plugin, with a salt from the server.
    package static let unknownPlugin = "ddbnode_asks_first"

    /// The fields of a COM_CHANGE_USER without a database, in `utf8mb4_general_ci`. The server answers with a
    /// challenge.
    package static func changeUserPayload(user: String) -> [UInt8] {
        let noResponse: [UInt8] = [0]
        let noDatabase: [UInt8] = [0]
        let collation: [UInt8] = [45, 0]
        let noAttributes: [UInt8] = [0]
        return [Array(user.utf8), [0], noResponse, noDatabase, collation, Array(unknownPlugin.utf8), [0], noAttributes]
            .flatMap(\.self)
    }

    private let response: HandshakeResponse
    package private(set) var greeting: ServerGreeting?
    private var sequence: UInt8 = 0

    /// - Parameter response: the response to send. Its capabilities are reduced to those that the server supports.
    package init(_ response: HandshakeResponse) { self.response = response }

    package mutating func received(_ payload: UnsafeRawBufferPointer, sequence: UInt8) -> Action {
        self.sequence = sequence &+ 1
        switch payload.first {
        case 0xff?: return ERRPacket(payload: payload).map { .refused($0) } ?? .unintelligible
        case _? where greeting == nil: return receivedGreeting(payload)
        case 0x00?:
            return OKPacket(payload: payload).map { .accepted(ServerStatus(rawValue: $0.status)) } ?? .unintelligible
        case _?: return .authChallenge([UInt8](payload))
        case nil: return .unintelligible
        }
    }

    private mutating func receivedGreeting(_ payload: UnsafeRawBufferPointer) -> Action {
        guard let greeting = try? ServerGreeting(payload: payload) else { return .unintelligible }
        self.greeting = greeting
        var response = response
        response.capabilities.formIntersection(greeting.capabilities)
        guard response.capabilities.contains(.tls) else {
            return .send(PacketWriter.framed(response.payload, sequence: sequence))
        }
        let wish = PacketWriter.framed(response.sslRequestPayload, sequence: sequence)
        sequence &+= 1
        return .upgradeToTLS(wish, PacketWriter.framed(response.payload, sequence: sequence))
    }

    package mutating func frameAuthResponse(_ payload: [UInt8]) -> [UInt8] {
        PacketWriter.framed(payload, sequence: sequence)
    }
}
