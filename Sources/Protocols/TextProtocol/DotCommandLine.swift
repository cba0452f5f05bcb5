import AdminAPI
import ClusterModel

/// The result of parsing a line that begins with a dot.
enum DotCommandLine: Equatable {
    case command(Command)
    /// `.sql <bytes>`, which is followed by that many bytes and a line ending. Larger numbers saturate at `UInt64.max`.
    case body(bytes: UInt64)
    case malformed(code: ProtocolErrorCode, message: String)

    /// - Parameter line: begins with a dot, and excludes the line ending.
    init(_ line: ArraySlice<UInt8>) {
        let name = line.prefix { !$0.isBlank }
        var words = Words(line[name.endIndex...])
        self = Self.parse(name: String(decoding: name, as: UTF8.self), &words) ?? .wrongArguments(of: name)
    }

    /// Returns nil if the arguments do not fit the command.
    private static func parse(name: String, _ words: inout Words) -> DotCommandLine? {
        switch name {
        case ".ping": words.only(.ping)
        case ".role": words.only(.role)
        case ".status": words.only(.admin(.status))
        case ".nodes": words.only(.admin(.nodes))
        case ".reset": words.only(.reset)
        case ".help": words.only(.help)
        case ".quit": words.only(.quit)
        case ".format": words.next().flatMap { ReplyFormat(rawValue: $0) }.flatMap { words.only(.format($0)) }
        case ".wait": wait(&words)
        case ".consistency": words.next().flatMap { ReadConsistency(rawValue: $0) }.flatMap { words.only(.consistency($0)) }
        case ".max-staleness": maxStaleness(&words)
        case ".remove": words.next().flatMap { $0.isDecimal ? NodeID($0) : nil }.flatMap { words.only(.admin(.remove($0))) }
        case ".promote": promote(&words)
        case ".rebuild": words.only(.admin(.rebuild))
        case ".switchover": switchover(&words)
        case ".shutdown": words.only(.admin(.shutdown))
        case ".restart": words.only(.admin(.restart))
        case ".reload": words.only(.admin(.reload))
        case ".pause": words.only(.admin(.pause))
        case ".resume": words.only(.admin(.resume))
        case ".digests": words.only(.admin(.digests))
        case ".sessions": words.only(.admin(.sessions))
        case ".kill": kill(&words)
        case ".events": words.only(.admin(.events))
        case ".whoami": words.only(.whoami)
        case ".id": words.next().flatMap { TransactionID($0) }.flatMap { words.only(.id($0)) }
        case ".outcome": words.next().flatMap { TransactionID($0) }.flatMap { words.only(.outcome($0)) }
        case ".auth": auth(&words)
        case ".verify": verify(&words)
        case ".link": words.next().flatMap { $0.isDecimal ? Int($0) : nil }.flatMap { words.only(.link(version: $0)) }
        case ".peer": words.next().flatMap { $0.isDecimal ? Int($0) : nil }.flatMap { words.only(.peer(version: $0)) }
        case ".forwarded": forwarded(&words)
        case ".sql": body(&words)
        default:
            .malformed(code: .unknownCommand, message: "\(shown(name)) is not a command of this node; .help lists them")
        }
    }

    private static func wait(_ words: inout Words) -> DotCommandLine? {
        guard let position = words.next().flatMap(Self.position) else { return nil }
        guard let text = words.next() else { return .command(.wait(position, milliseconds: nil)) }
        guard text.isDecimal, let milliseconds = UInt64(text) else { return nil }
        return words.only(.wait(position, milliseconds: milliseconds))
    }

    private static func promote(_ words: inout Words) -> DotCommandLine? {
        guard let word = words.next() else { return .command(.admin(.promote(force: false))) }
        return word == "force" ? words.only(.admin(.promote(force: true))) : nil
    }

    private static func kill(_ words: inout Words) -> DotCommandLine? {
        guard let text = words.next(), text.isDecimal, let number = UInt32(text) else { return nil }
        guard let word = words.next() else { return .command(.kill(number, isQuery: false)) }
        return word == "query" ? words.only(.kill(number, isQuery: true)) : nil
    }

    private static func switchover(_ words: inout Words) -> DotCommandLine? {
        guard let word = words.next() else { return .command(.admin(.switchover(nil))) }
        guard word.isDecimal, let id = NodeID(word) else { return nil }
        return words.only(.admin(.switchover(id)))
    }

    private static func forwarded(_ words: inout Words) -> DotCommandLine? {
        guard let slave = words.next(), slave.isDecimal, let id = NodeID(slave), let version = words.next(), version.isDecimal else { return nil }
        return Int(version).flatMap { words.only(.forwarded(by: id, version: $0)) }
    }

    private static func maxStaleness(_ words: inout Words) -> DotCommandLine? {
        guard let text = words.next() else { return nil }
        if text == "off" { return words.only(.maxStaleness(milliseconds: nil)) }
        guard text.isDecimal, let milliseconds = UInt64(text) else { return nil }
        return words.only(.maxStaleness(milliseconds: milliseconds))
    }

    /// Parses the value of a reply's `gtid=` field: a GTID, or `-` for the start of the log.
    private static func position(_ text: String) -> Position? {
        text == "-" ? .start : GTID(text).map { Position($0) }
    }

    private static func auth(_ words: inout Words) -> DotCommandLine? {
        guard let user = words.nextBytes(), let password = words.restAfterBlank() else { return nil }
        return .command(.auth(user: Array(user), password: Array(password)))
    }

    private static func verify(_ words: inout Words) -> DotCommandLine? {
        let text = words.restOfLine()
        return text.isEmpty ? .command(.admin(.verify(.all))) : VerifyScope(text).map { .command(.admin(.verify($0))) }
    }

    private static func body(_ words: inout Words) -> DotCommandLine? {
        guard let text = words.next(), words.next() == nil, text.isDecimal else { return nil }
        return .body(bytes: UInt64(text) ?? .max)
    }

    private static func wrongArguments(of name: ArraySlice<UInt8>) -> DotCommandLine {
        let name = String(decoding: name, as: UTF8.self)
        let usage = CommandHelp.all.first { $0.name == name }?.usage ?? "\(name) <version>"
        return .malformed(code: .badRequest, message: "the arguments of \(name) are wrong; usage: \(usage)")
    }

    /// Truncates a command name for an error message, because a client can send anything.
    private static func shown(_ name: String) -> String {
        name.count > 32 ? "\(name.prefix(32))…" : name
    }
}

/// Splits a line into whitespace-separated tokens.
private struct Words {
    private var rest: ArraySlice<UInt8>

    init(_ rest: ArraySlice<UInt8>) { self.rest = rest }

    mutating func nextBytes() -> ArraySlice<UInt8>? {
        rest = rest.drop(while: \.isBlank)
        let word = rest.prefix { !$0.isBlank }
        rest = rest[word.endIndex...]
        return word.isEmpty ? nil : word
    }

    mutating func next() -> String? { nextBytes().map { String(decoding: $0, as: UTF8.self) } }

    /// Returns everything after the single blank that follows the last token, or nil if the line ends there.
    mutating func restAfterBlank() -> ArraySlice<UInt8>? {
        guard rest.first?.isBlank == true else { return nil }
        defer { rest = [] }
        return rest.dropFirst()
    }

    /// Returns the rest of the line without surrounding whitespace.
    mutating func restOfLine() -> String {
        defer { rest = [] }
        let text = rest.drop(while: \.isBlank)
        return String(decoding: text.prefix((text.lastIndex { !$0.isBlank }.map { $0 - text.startIndex + 1 }) ?? 0), as: UTF8.self)
    }

    mutating func only(_ command: Command) -> DotCommandLine? { nextBytes() == nil ? .command(command) : nil }
}

extension String {
    fileprivate var isDecimal: Bool { !isEmpty && utf8.allSatisfy { (0x30...0x39).contains($0) } }
}
