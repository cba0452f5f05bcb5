package import AdminAPI
import ClusterModel
import JSONCoding

/// The result of parsing a line that begins with a dot.
enum DotCommandLine: Equatable {
    case command(Command)
    /// `.sql <bytes>`, which is followed by that many bytes and a line ending. Larger numbers saturate at `UInt64.max`.
    case body(bytes: UInt64)
    case malformed(code: ProtocolErrorCode, message: String)

    /// - Parameter line: begins with a dot, and excludes the line ending.
    init(_ line: ArraySlice<UInt8>) {
        let name = line.prefix { !$0.isBlank }
        var words = ArgumentScanner(line[name.endIndex...])
        self = Self.parse(name: String(decoding: name, as: UTF8.self), &words) ?? .wrongArguments(of: name)
    }

    /// Returns nil if the arguments do not fit the command.
    private static func parse(name: String, _ words: inout ArgumentScanner) -> DotCommandLine? {
        switch name {
        case ".ping": words.commandIfAtEnd(.ping)
        case ".role": words.commandIfAtEnd(.role)
        case ".status": words.commandIfAtEnd(.admin(.status))
        case ".nodes": words.commandIfAtEnd(.admin(.nodes))
        case ".reset": words.commandIfAtEnd(.reset)
        case ".help": words.commandIfAtEnd(.help)
        case ".quit": words.commandIfAtEnd(.quit)
        case ".format": words.next().flatMap { ReplyFormat(rawValue: $0) }.flatMap { words.commandIfAtEnd(.format($0)) }
        case ".wait": parseWait(&words)
        case ".consistency":
            words.next().flatMap { ReadConsistency(rawValue: $0) }.flatMap { words.commandIfAtEnd(.consistency($0)) }
        case ".max-staleness": parseMaxStaleness(&words)
        case ".remove":
            words.next().flatMap { $0.isDecimal ? NodeID($0) : nil }.flatMap {
                words.commandIfAtEnd(.admin(.remove($0)))
            }
        case ".vote": parseVote(&words)
        case ".promote": parsePromote(&words)
        case ".rebuild": words.commandIfAtEnd(.admin(.rebuild))
        case ".switchover": parseSwitchover(&words)
        case ".shutdown": words.commandIfAtEnd(.admin(.shutdown))
        case ".restart": words.commandIfAtEnd(.admin(.restart))
        case ".reload": words.commandIfAtEnd(.admin(.reload))
        case ".pause": words.commandIfAtEnd(.admin(.pause))
        case ".resume": words.commandIfAtEnd(.admin(.resume))
        case ".acknowledge": words.commandIfAtEnd(.admin(.acknowledge))
        case ".digests": words.commandIfAtEnd(.admin(.digests))
        case ".settings": words.commandIfAtEnd(.admin(.settings))
        case ".sessions": words.commandIfAtEnd(.admin(.sessions))
        case ".kill": parseKill(&words)
        case ".events": words.commandIfAtEnd(.admin(.events))
        case ".cluster": words.commandIfAtEnd(.admin(.overview))
        case ".history": words.commandIfAtEnd(.admin(.history))
        case ".inspect": words.commandIfAtEnd(.admin(.inspect))
        case ".reach":
            words.next().flatMap { $0.utf8.count <= 300 ? NodeAddress($0) : nil }.flatMap {
                words.commandIfAtEnd(.admin(.reach($0)))
            }
        case ".token": parseToken(&words)
        case ".join": parseJoin(&words)
        case ".on": parseRelayed(&words)
        case ".import", ".backup", ".config", ".rotate": parseAction(name, &words)
        case ".control":
            words.restAfterBlank().flatMap { $0.count <= messageBytesMax ? JSON.decode($0) : nil }.map {
                .command(.admin(.control($0)))
            }
        case ".whoami": words.commandIfAtEnd(.whoami)
        case ".id": words.next().flatMap { TransactionID($0) }.flatMap { words.commandIfAtEnd(.id($0)) }
        case ".outcome": words.next().flatMap { TransactionID($0) }.flatMap { words.commandIfAtEnd(.outcome($0)) }
        case ".auth": parseAuth(&words)
        case ".verify": parseVerify(&words)
        case ".link":
            words.next().flatMap { $0.isDecimal ? Int($0) : nil }.flatMap { words.commandIfAtEnd(.link(version: $0)) }
        case ".peer":
            words.next().flatMap { $0.isDecimal ? Int($0) : nil }.flatMap { words.commandIfAtEnd(.peer(version: $0)) }
        case ".forwarded": parseForwarded(&words)
        case ".gateway-link":
            words.next().flatMap { $0.isDecimal ? Int($0) : nil }.flatMap {
                words.commandIfAtEnd(.gatewayLink(version: $0))
            }
        case ".gateway-session": parseGatewaySession(&words)
        case ".sql": body(&words)
        default:
            .malformed(
                code: .unknownCommand,
                message: "\(truncatedName(name)) is not a command of this node; .help lists them"
            )
        }
    }

    private static func parseWait(_ words: inout ArgumentScanner) -> DotCommandLine? {
        guard let position = words.next().flatMap(Self.parsePosition) else { return nil }
        guard let text = words.next() else { return .command(.wait(position, milliseconds: nil)) }
        guard text.isDecimal, let milliseconds = UInt64(text) else { return nil }
        return words.commandIfAtEnd(.wait(position, milliseconds: milliseconds))
    }

    private static func parseVote(_ words: inout ArgumentScanner) -> DotCommandLine? {
        guard let id = words.next().flatMap({ $0.isDecimal ? NodeID($0) : nil }), let word = words.next(),
            word == "on" || word == "off"
        else {
            return nil
        }
        return words.commandIfAtEnd(.admin(.setVote(id, word == "on")))
    }

    private static func parsePromote(_ words: inout ArgumentScanner) -> DotCommandLine? {
        guard let word = words.next() else { return .command(.admin(.promote(force: false))) }
        if word == "site-lost" { return words.commandIfAtEnd(.admin(.promoteAfterSiteLoss)) }
        return word == "force" ? words.commandIfAtEnd(.admin(.promote(force: true))) : nil
    }

    private static func parseToken(_ words: inout ArgumentScanner) -> DotCommandLine? {
        switch (words.next(), words.next()) {
        case ("list", nil): .command(.admin(.listTokens))
        case ("revoke", let id?) where id.isShortHexadecimal: words.commandIfAtEnd(.admin(.revokeToken(id: id)))
        case ("revoke-key", let id?) where id.isShortHexadecimal:
            words.commandIfAtEnd(.admin(.revokeGatewayKey(id: id.lowercased())))
        case ("create", let seconds?) where seconds.isDecimal:
            Int(seconds).flatMap { parseTokenKind(&words, lifetimeSeconds: $0) }
        default: nil
        }
    }

    private static func parseTokenKind(_ words: inout ArgumentScanner, lifetimeSeconds: Int) -> DotCommandLine? {
        guard let kind = words.next() else { return .command(.admin(.createToken(lifetimeSeconds: lifetimeSeconds))) }
        return kind == "gateway"
            ? words.commandIfAtEnd(.admin(.createGatewayToken(lifetimeSeconds: lifetimeSeconds))) : nil
    }

    private static func parseGatewaySession(_ words: inout ArgumentScanner) -> DotCommandLine? {
        guard let instance = words.next(), instance.isShortHexadecimal, let version = words.next(), version.isDecimal
        else { return nil }
        return Int(version).flatMap { words.commandIfAtEnd(.gatewaySession(instance: instance, version: $0)) }
    }

    private static func parseJoin(_ words: inout ArgumentScanner) -> DotCommandLine? {
        guard let id = words.next(), let nonce = words.next(), let proof = words.next(),
            [id, nonce, proof].allSatisfy(\.isShortHexadecimal)
        else { return nil }
        return words.commandIfAtEnd(.admin(.redeemToken(TokenProof(tokenID: id, nonce: nonce, proof: proof))))
    }

    /// The message can hold the certificates of a store's CA.
    private static let messageBytesMax: Int = 256 << 10

    private static func parseAction(_ name: String, _ words: inout ArgumentScanner) -> DotCommandLine? {
        guard let action = words.next() else { return nil }
        let message: String = words.next() ?? ""
        guard message.utf8.count <= (name == ".config" ? messageBytesMax : 4000),
            let request = AdminRequest(dotCommand: name, action: action, message: message)
        else { return nil }
        return words.commandIfAtEnd(.admin(.released(request, line: "\(name) \(action) \(message)")))
    }

    private static func parseRelayed(_ words: inout ArgumentScanner) -> DotCommandLine? {
        guard let node = words.next(), node.isDecimal, let id = NodeID(node),
            let command = AdminCommand(relayableLine: words.restOfLine())
        else {
            return nil
        }
        return .command(.admin(.relayed(to: id, command)))
    }

    private static func parseKill(_ words: inout ArgumentScanner) -> DotCommandLine? {
        guard let text = words.next(), text.isDecimal, let number = UInt32(text) else { return nil }
        guard let word = words.next() else { return .command(.kill(number, isQuery: false)) }
        return word == "query" ? words.commandIfAtEnd(.kill(number, isQuery: true)) : nil
    }

    private static func parseSwitchover(_ words: inout ArgumentScanner) -> DotCommandLine? {
        var word: String? = words.next()
        let id: NodeID? = word.flatMap { $0.isDecimal ? NodeID($0) : nil }
        if id != nil { word = words.next() }
        guard let word else { return .command(.admin(.switchover(id))) }
        guard let patience = LastingWork.Patience(rawValue: word), patience != .wait else { return nil }
        return words.commandIfAtEnd(.admin(.switchover(id, patience)))
    }

    private static func parseForwarded(_ words: inout ArgumentScanner) -> DotCommandLine? {
        guard let slave = words.next(), slave.isDecimal, let id = NodeID(slave), let version = words.next(),
            version.isDecimal
        else { return nil }
        return Int(version).flatMap { words.commandIfAtEnd(.forwarded(by: id, version: $0)) }
    }

    private static func parseMaxStaleness(_ words: inout ArgumentScanner) -> DotCommandLine? {
        guard let text = words.next() else { return nil }
        if text == "off" { return words.commandIfAtEnd(.maxStaleness(milliseconds: nil)) }
        guard text.isDecimal, let milliseconds = UInt64(text) else { return nil }
        return words.commandIfAtEnd(.maxStaleness(milliseconds: milliseconds))
    }

    /// Parses the value of a reply's `gtid=` field: a GTID, or `-` for the start of the log.
    private static func parsePosition(_ text: String) -> Position? {
        text == "-" ? .start : GTID(text).map { Position($0) }
    }

    private static func parseAuth(_ words: inout ArgumentScanner) -> DotCommandLine? {
        guard let user = words.nextBytes(), let password = words.restAfterBlank() else { return nil }
        return .command(.auth(user: Array(user), password: Array(password)))
    }

    private static func parseVerify(_ words: inout ArgumentScanner) -> DotCommandLine? {
        let text = words.restOfLine()
        return text.isEmpty ? .command(.admin(.verify(.all))) : VerifyScope(text).map { .command(.admin(.verify($0))) }
    }

    private static func body(_ words: inout ArgumentScanner) -> DotCommandLine? {
        guard let text = words.next(), words.next() == nil, text.isDecimal else { return nil }
        return .body(bytes: UInt64(text) ?? .max)
    }

    private static func wrongArguments(of name: ArraySlice<UInt8>) -> DotCommandLine {
        let name = String(decoding: name, as: UTF8.self)
        let usage = CommandHelp.all.first { $0.name == name }?.usage ?? "\(name) <version>"
        return .malformed(code: .badRequest, message: "the arguments of \(name) are wrong; usage: \(usage)")
    }

    /// Truncates a command name for an error message, because a client can send anything.
    private static func truncatedName(_ name: String) -> String {
        name.count > 32 ? "\(name.prefix(32))…" : name
    }
}

extension AdminCommand {
    /// Returns nil unless the line is a command that can be relayed.
    package init?(relayableLine line: String) {
        // The first check bounds the recursion.
        guard !line.utf8.starts(with: ".on".utf8),
            case .command(.admin(let command)) = DotCommandLine(Array(line.utf8)[...]), command.relayableLine != nil
        else { return nil }
        self = command
    }
}

/// Splits a line into whitespace-separated tokens.
private struct ArgumentScanner {
    private var unreadBytes: ArraySlice<UInt8>

    init(_ rest: ArraySlice<UInt8>) { self.unreadBytes = rest }

    mutating func nextBytes() -> ArraySlice<UInt8>? {
        unreadBytes = unreadBytes.drop(while: \.isBlank)
        let word = unreadBytes.prefix { !$0.isBlank }
        unreadBytes = unreadBytes[word.endIndex...]
        return word.isEmpty ? nil : word
    }

    mutating func next() -> String? { nextBytes().map { String(decoding: $0, as: UTF8.self) } }

    /// Returns everything after the single blank that follows the last token, or nil if the line ends there.
    mutating func restAfterBlank() -> ArraySlice<UInt8>? {
        guard unreadBytes.first?.isBlank == true else { return nil }
        defer { unreadBytes = [] }
        return unreadBytes.dropFirst()
    }

    /// Returns the rest of the line without surrounding whitespace.
    mutating func restOfLine() -> String {
        defer { unreadBytes = [] }
        let text = unreadBytes.drop(while: \.isBlank)
        return String(
            decoding: text.prefix((text.lastIndex { !$0.isBlank }.map { $0 - text.startIndex + 1 }) ?? 0),
            as: UTF8.self
        )
    }

    mutating func commandIfAtEnd(_ command: Command) -> DotCommandLine? { nextBytes() == nil ? .command(command) : nil }
}

extension String {
    fileprivate var isShortHexadecimal: Bool { utf8.count <= 64 && allSatisfy { $0.isASCII && $0.isHexDigit } }
    fileprivate var isDecimal: Bool { !isEmpty && utf8.allSatisfy { (0x30...0x39).contains($0) } }
}
