/// What a server says of itself first.
package struct ServerGreeting: Sendable, Equatable {
    package var version: String
    package var connectionID: UInt32
    package var capabilities: Capabilities

    package init(payload: UnsafeRawBufferPointer) throws(ShortPayload) {
        var reader = PayloadReader(payload)
        guard try reader.integer(UInt8.self) == 10 else { throw ShortPayload() }
        version = String(decoding: try reader.nulTerminated(), as: UTF8.self)
        connectionID = try reader.integer(UInt32.self)
        _ = try reader.bytes(8 + 1)
        let low = try reader.integer(UInt16.self)
        // The character set and the status stand between the two halves.
        _ = try reader.bytes(3)
        let high = try reader.integer(UInt16.self)
        _ = try reader.bytes(1 + 6)
        let own = try reader.integer(UInt32.self)
        let isMariaDB = low & UInt16(Capabilities.longPassword.rawValue) == 0
        capabilities = Capabilities(rawValue: UInt64(low) | UInt64(high) << 16 | (isMariaDB ? UInt64(own) << 32 : 0))
    }
}

/// The client's side of a login, up to the server's verdict.
///
/// Greeted → (response) → questions and answers, as many as the account's plugin has → accepted or refused.
///
/// Source: https://mariadb.com/kb/en/connection/
package struct LoginExchange: Sendable {
    package enum Action: Sendable, Equatable {
        case send([UInt8])
        /// The first as it is; then both sides agree on TLS, by which the second goes.
        case sendSecurely([UInt8], [UInt8])
        /// The server wants to know more: a request for another plugin (`AuthSwitch`), or what that plugin says. `answer` is to follow.
        case ask([UInt8])
        case accepted(ServerStatus)
        case refused(ERRPacket)
        case unintelligible
    }

    /// No server knows it: so each account is asked by its own plugin, with a salt of the server's.
    package static let unknownPlugin = "ddbnode_asks_first"

    private let response: HandshakeResponse
    package private(set) var greeting: ServerGreeting?
    private var sequence: UInt8 = 0

    /// - Parameter response: what is sent; of its capabilities those that the server has.
    package init(_ response: HandshakeResponse) { self.response = response }

    package mutating func received(_ payload: UnsafeRawBufferPointer, sequence: UInt8) -> Action {
        self.sequence = sequence &+ 1
        switch payload.first {
        case 0xff?: return ERRPacket(payload: payload).map { .refused($0) } ?? .unintelligible
        case _? where greeting == nil: return greeted(payload)
        case 0x00?: return OKPacket(payload: payload).map { .accepted(ServerStatus(rawValue: $0.status)) } ?? .unintelligible
        case _?: return .ask([UInt8](payload))
        case nil: return .unintelligible
        }
    }

    private mutating func greeted(_ payload: UnsafeRawBufferPointer) -> Action {
        guard let greeting = try? ServerGreeting(payload: payload) else { return .unintelligible }
        self.greeting = greeting
        var response = response
        response.capabilities.formIntersection(greeting.capabilities)
        guard response.capabilities.contains(.tls) else { return .send(PacketWriter.framed(response.payload, sequence: sequence)) }
        let wish = PacketWriter.framed(response.wishForTLS, sequence: sequence)
        sequence &+= 1
        return .sendSecurely(wish, PacketWriter.framed(response.payload, sequence: sequence))
    }

    package mutating func answer(_ payload: [UInt8]) -> [UInt8] { PacketWriter.framed(payload, sequence: sequence) }
}
