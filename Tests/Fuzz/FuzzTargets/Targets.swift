import BinlogFormat
import ClusterModel
import Consensus
import DataDirectory
import Digests
import EventLoop
import HTTPProtocol
import JSONCoding
import MySQLProtocol
import NodeConfig
import PeerProtocol
import PeerTransport
import Replication
import StatementGate
import TLS
import Telemetry
import TextProtocol

/// Every parser that reads bytes from outside, by name.
///
/// Each must end, and crash at nothing. Those that take bytes as they come must also find the same however those are
/// cut.
package let targets: [String: @Sendable (UnsafeRawBufferPointer) -> Void] = [
    "requests": requests, "sql": sql, "packets": packets, "replies": replies, "frames": frames, "peers": peers,
    "forwarded": forwarded, "binlog": binlog, "config": config, "state": state, "tls": tls, "console": console,
    "http": http,
]

/// Calls `body` with the input in pieces, as its first byte says; the rest in one piece where that is 0.
private func inPieces(_ input: UnsafeRawBufferPointer, _ body: (UnsafeRawBufferPointer) -> Void) {
    guard let first = input.first else { return }
    let size = first == 0 ? max(1, input.count) : Int(first)
    for start in stride(from: 1, to: input.count, by: size) {
        body(UnsafeRawBufferPointer(rebasing: input[start..<min(start + size, input.count)]))
    }
}

private func whole(_ input: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
    UnsafeRawBufferPointer(rebasing: input.isEmpty ? input[...] : input[1...])
}

// MARK: Clients

private func requests(_ input: UnsafeRawBufferPointer) {
    func read(_ feed: ((UnsafeRawBufferPointer) -> Void) -> Void) -> [Request] {
        var reader = RequestReader(lineBytesMax: 4096)
        var found = [Request]()
        feed { piece in
            reader.append(piece)
            while let next = reader.next() {
                found.append(next)
                // What follows can't be read.
                if case .fatal = next { return }
            }
        }
        if let last = reader.finishInput() { found.append(last) }
        return found
    }
    let pieces = read { body in inPieces(input, body) }
    if !pieces.contains(where: { if case .fatal = $0 { true } else { false } }) {
        precondition(pieces == read { $0(whole(input)) }, "requests depend on how their bytes are cut")
    }
}

private func sql(_ input: UnsafeRawBufferPointer) {
    guard let first = input.first else { return }
    var mode = LexicalMode.standard
    mode.ansiQuotes = first & 1 != 0
    mode.noBackslashEscapes = first & 2 != 0
    mode.isOracleMode = first & 4 != 0
    _ = classify(whole(input), mode: mode, prepared: PreparedStatements())
    _ = DigestText(Array(whole(input)), mode: mode, classes: [])
}

private func http(_ input: UnsafeRawBufferPointer) {
    func read(_ feed: ((UnsafeRawBufferPointer) -> Void) -> Void) -> ([HTTPRequest], HTTPParseError?) {
        var reader = HTTPReader()
        var found = [HTTPRequest]()
        var problem = HTTPParseError?.none
        feed { piece in
            reader.append(piece)
            do throws(HTTPParseError) {
                while problem == nil, let next = try reader.next() { found.append(next) }
            } catch { problem = error }
        }
        return (found, problem)
    }
    let pieces = read { body in inPieces(input, body) }
    precondition(pieces == read { $0(whole(input)) }, "requests depend on how their bytes are cut")
    for request in pieces.0 {
        _ = (
            request.credentials, request.isCrossOrigin, request.isSafeFromDNSRebinding,
            request.query["lag"].map { LagLimit($0) }
        )
        if !request.body.isEmpty { _ = JSON.members(of: request.body) }
    }
}

/// A driver's: the login, then commands.
private func packets(_ input: UnsafeRawBufferPointer) {
    var reader = PacketReader(payloadBytesMax: 1 << 16)
    var capabilities: Capabilities?
    inPieces(input) { piece in
        reader.append(piece)
        while let _ = try? reader.next({ payload, _ in
            if let capabilities {
                _ = ClientCommand(payload: payload, capabilities: capabilities)
            } else {
                capabilities = (try? HandshakeResponse(payload: payload))?.capabilities ?? []
            }
        }) {}
    }
}

/// What a node answers its own console.
private func console(_ input: UnsafeRawBufferPointer) {
    var reader = ReplyReader(lineBytesMax: 4096)
    inPieces(input) { piece in
        reader.append(piece)
        while case let event? = try? reader.next() { _ = event }
    }
}

// MARK: The database

/// A server's: its greeting and its word on a login, then replies.
private func replies(_ input: UnsafeRawBufferPointer) {
    var reader = PacketReader(payloadBytesMax: 1 << 16)
    var login = LoginExchange(
        HandshakeResponse(capabilities: [.protocol41, .secureConnection, .pluginAuth, .deprecateEOF], user: [0x61])
    )
    var reply: StatementReply?
    inPieces(input) { piece in
        reader.append(piece)
        while let _ = try? reader.next({ payload, sequence in
            if reply != nil { return _ = reply?.received(payload) }
            if case .accepted = login.received(payload, sequence: sequence) { reply = StatementReply() }
        }) {}
    }
}

private func binlog(_ input: UnsafeRawBufferPointer) {
    // Without real checksums nearly all inputs would end at the first.
    var scanner = JournalScanner { _, _ in 0 }
    var isGood = true
    inPieces(input) { if isGood { isGood = (try? scanner.scan($0)) != nil } }
    var tracker = GroupTracker()
    _ = try? tracker.received(whole(input))
}

// MARK: Nodes

private func frames(_ input: UnsafeRawBufferPointer) {
    var reader = FrameReader()
    inPieces(input) { piece in
        reader.append(piece)
        while let frame = try? reader.next() {
            var again: [UInt8] = []
            frame.encode(into: &again)
        }
    }
}

/// What nodes ask each other, and their lists of members.
private func peers(_ input: UnsafeRawBufferPointer) {
    let text = String(decoding: input, as: UTF8.self)
    _ = Membership.parse(text)
    _ = (
        VerifyScope(text), JSON.decode(input, as: PeerRequest.self), JSON.decode(input, as: PeerReply.self),
        JSON.decode(input, as: GatewayMessage.self)
    )
    _ = GatewayMessage(openingPayload: input)
    _ = HexRows.decode(text)
}

private func forwarded(_ input: UnsafeRawBufferPointer) {
    _ = ForwardedRequest(input)
    _ = ForwardedReply(input)
    for format in [RowPackets.Format.binary, .text(columnCount: 2)] {
        RowPackets(leading: input, format)?.forEach { _ in }
    }
}

private func tls(_ input: UnsafeRawBufferPointer) {
    guard let transport = try? tlsOfServer?.makeTransport() else { return }
    var wire: [UInt8] = []
    var isGood = true
    inPieces(input) { if isGood { isGood = (try? transport.decrypt($0, into: tlsRoom, answering: &wire)) != nil } }
}

private let tlsOfServer = try? TLSContext.forIncoming(
    ClientTLS(identity: TLSIdentity.generate("fuzz", .server(["localhost"]))),
    [ClusterKey(secret: Array("0123456789abcdef".utf8))]
)
nonisolated(unsafe) private let tlsRoom = UnsafeMutableRawBufferPointer.allocate(byteCount: 1 << 20, alignment: 16)

// MARK: Files

private func config(_ input: UnsafeRawBufferPointer) {
    _ = SettingsSource(file: "node.json").load(Array(input))
    for found in [
        JSON.decode(input, as: ClusterConfiguration.self),
        ClusterConfiguration(entriesText: String(decoding: input, as: UTF8.self)),
    ] {
        _ = found.map { SettingsSource(file: nil).load(cluster: $0.values) }
    }
}

private func state(_ input: UnsafeRawBufferPointer) {
    let text = (try? ChecksummedText.verifiedText(of: Array(input))) ?? String(decoding: input, as: UTF8.self)
    _ = try? NodeDirectory.State(text)
    _ = Membership.parse(text)
}
