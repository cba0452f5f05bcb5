import ClusterModel
import SessionRuntime
import TextProtocol

/// Recognizes a node command such as `.status` that is sent as a SQL query, so that any MariaDB client can serve as an
/// admin console.
enum DotCommand {
    private static let bytesMax = 4096

    /// Returns nil if the text is SQL.
    static func parse(_ text: [UInt8]) -> ClientRequest? {
        guard text.first == UInt8(ascii: "."), text.count < bytesMax else { return nil }
        var line = text
        while let last = line.last, last <= 0x20 || last == UInt8(ascii: ";") { line.removeLast() }
        guard !line.contains(0x0a) else {
            return .malformed(ReplyError(.badRequest, "a dot command must be a request of its own; end it with ;"))
        }
        var reader = RequestReader(lineBytesMax: bytesMax)
        (line + [0x0a]).withUnsafeBytes { reader.append($0) }
        switch reader.next() {
        case .command(let command)?: return isTextProtocolOnly(command) ? textProtocolOnlyError : .command(command)
        case .malformed(let code, let message)?, .fatal(let code, let message)?:
            return .malformed(ReplyError(code, message))
        case .sql?, nil: return textProtocolOnlyError
        }
    }

    private static let textProtocolOnlyError = ClientRequest.malformed(
        ReplyError(.badRequest, "this command is available only in the text protocol")
    )

    private static func isTextProtocolOnly(_ command: Command) -> Bool {
        switch command {
        case .auth, .format, .link, .peer, .forwarded, .gatewayLink, .gatewaySession: true
        case .admin, .ping, .role, .wait, .reset, .consistency, .maxStaleness, .kill, .whoami, .id, .outcome, .help,
            .quit:
            false
        }
    }
}
