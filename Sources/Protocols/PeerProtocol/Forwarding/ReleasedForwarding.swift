import ClusterModel
import MySQLProtocol

// This file has the encodings that only `ForwardingVersion.text` uses. It can go when no neighbouring release needs that version.

extension ForwardedRequest {
    /// No SQL text begins with this byte.
    private static let framePrefix: UInt8 = 0

    /// Decodes the body of a `.sql` command: SQL text, or a frame behind `framePrefix`. Returns nil if the frame is malformed.
    package init?(releasedBody body: [UInt8]) {
        guard body.first == Self.framePrefix else {
            self = .statement(body, .text)
            return
        }
        guard let request = body.withUnsafeBytes({ ForwardedRequest(UnsafeRawBufferPointer(rebasing: $0[1...])) }) else { return nil }
        self = request
    }

    /// Whether a body that begins like this is known to be a statement. See `isStatement(kind:)`.
    package static func isStatement(releasedBodyPrefix prefix: ArraySlice<UInt8>) -> Bool {
        prefix.first == framePrefix ? prefix.dropFirst().first.map(isStatement(kind:)) ?? false : !prefix.isEmpty
    }

    package var releasedBody: [UInt8] {
        if case .statement(let sql, .text) = self { return sql }
        var body: [UInt8] = [Self.framePrefix]
        encodeFrame(into: &body)
        return body
    }

    var releasedLine: [UInt8] {
        switch self {
        case .consistency(let level): return Array(".consistency \(level.rawValue)\n".utf8)
        case .transactionID(let id): return Array(".id \(id)\n".utf8)
        case .outcome(let id): return Array(".outcome \(id)\n".utf8)
        case .statement, .loginOptions, .login, .relayedLogin, .authResponse, .identity, .commitID, .closeCursor, .runOptions, .filePart,
            .interruption, .database, .checkNames, .endSession, .beginSession, .keepAlive:
            let body: [UInt8] = releasedBody
            return Array(".sql \(body.count)\n".utf8) + body + [UInt8(ascii: "\n")]
        }
    }
}

/// A result's position is text: a GTID, `-` for the start, or nothing.
enum ReleasedPosition {
    static func read(_ reader: inout PayloadReader) throws(TruncatedPayloadError) -> Position? {
        let text: String = try reader.lengthEncodedText()
        return text == "-" ? .start : GTID(text).map { Position($0) }
    }

    static func append(_ position: Position?, to frame: inout [UInt8]) { frame.append(text: position?.description ?? "") }
}
