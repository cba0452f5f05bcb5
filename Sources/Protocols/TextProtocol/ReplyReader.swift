/// One line of a node's reply in the `tsv` format. A result set is `columns`, any number of `row`, then `end` or
/// `endError`.
package enum ReplyEvent: Equatable, Sendable {
    case ok(ReplyPairs)
    case error(ReplyFailure)
    case columns([[UInt8]])
    /// One value per column. Nil represents NULL.
    case row([[UInt8]?])
    case end(ReplyPairs)
    /// An error ended the result set early.
    case endError(ReplyFailure)
}

extension ReplyEvent {
    /// Whether this event completes the response to a request. A procedure call or a multi-statement request has
    /// several results.
    package var endsResponse: Bool {
        switch self {
        case .ok(let pairs), .end(let pairs): pairs["more"] != "1"
        case .error, .endError: true
        case .columns, .row: false
        }
    }
}

/// The `key=value` pairs of a reply, in order. A bare key has an empty value.
package struct ReplyPairs: Equatable, Sendable {
    package struct Pair: Equatable, Sendable {
        package let key: String
        package let value: String
    }

    package let all: [Pair]

    init(_ text: ArraySlice<UInt8>) {
        all = text.split(separator: .space).map { part in
            let key = part.prefix { $0 != 0x3D }
            return Pair(
                key: String(decoding: key, as: UTF8.self),
                value: String(decoding: part[key.endIndex...].dropFirst(), as: UTF8.self)
            )
        }
    }

    package subscript(key: String) -> String? { all.first { $0.key == key }?.value }
}

/// An `ERR` reply, as parsed by a client.
package struct ReplyFailure: Equatable, Sendable {
    /// MariaDB's error number, or the node's symbolic error code.
    package let code: String
    /// The SQLSTATE.
    package let sqlState: String
    package let message: [UInt8]

    /// Parses the text after `ERR `.
    init(_ text: ArraySlice<UInt8>) {
        let code = text.prefix { $0 != .space }
        let rest = text[code.endIndex...].dropFirst()
        let state = rest.prefix { $0 != .space }
        self.code = String(decoding: code, as: UTF8.self)
        self.sqlState = String(decoding: state, as: UTF8.self)
        self.message = Array(rest[state.endIndex...].dropFirst())
    }
}

/// An error in the reply stream that makes the connection unusable.
package enum ReplyReadError: Error, Equatable {
    /// A line is longer than `lineBytesMax`.
    case lineTooLong
    /// The reply starts with no known keyword, so the server may not be a node. Carries the reply's first bytes.
    case unintelligible([UInt8])
}

/// Incrementally parses a node's `tsv` replies into events. The input may be split at any byte.
package struct ReplyReader: Sendable {
    /// The maximum line length in bytes. Each row is one line.
    package let lineBytesMax: Int

    private var buffer: [UInt8] = []
    private var readOffset = 0
    private var searchOffset = 0
    private var isReadingRows = false

    package init(lineBytesMax: Int) { self.lineBytesMax = lineBytesMax }

    /// Whether the input could end here without truncating a reply.
    package var isBetweenReplies: Bool { readOffset == buffer.count && !isReadingRows }

    package mutating func append(_ bytes: UnsafeRawBufferPointer) {
        if readOffset > 0, readOffset >= buffer.count - readOffset {
            buffer = Array(buffer[readOffset...])
            searchOffset -= readOffset
            readOffset = 0
        }
        buffer.append(contentsOf: bytes)
    }

    /// Returns the next event, or nil if more bytes are needed.
    package mutating func next() throws(ReplyReadError) -> ReplyEvent? {
        guard let end = buffer.withUnsafeBytes({ $0.firstLineFeed(from: searchOffset) }) else {
            searchOffset = buffer.count
            guard buffer.count - readOffset <= lineBytesMax else { throw .lineTooLong }
            return nil
        }
        let line = buffer[readOffset..<end]
        readOffset = end + 1
        searchOffset = readOffset
        guard line.count <= lineBytesMax else { throw .lineTooLong }
        return isReadingRows ? rowEvent(line) : try replyEvent(line)
    }

    private mutating func replyEvent(_ line: ArraySlice<UInt8>) throws(ReplyReadError) -> ReplyEvent {
        if line.elementsEqual("OK".utf8) { return .ok(ReplyPairs([])) }
        if line.starts(withASCII: "OK ") { return .ok(ReplyPairs(line.dropFirst(3))) }
        if line.starts(withASCII: "ERR ") { return .error(ReplyFailure(line.dropFirst(4))) }
        guard line.starts(withASCII: "ROWS ") else { throw .unintelligible(Array(line.prefix(80))) }
        isReadingRows = true
        return .columns(Self.parseRowValues(line.dropFirst(5)).map { $0 ?? [] })
    }

    private mutating func rowEvent(_ line: ArraySlice<UInt8>) -> ReplyEvent {
        guard line.starts(withASCII: "\\.") else { return .row(Self.parseRowValues(line)) }
        isReadingRows = false
        if line.starts(withASCII: "\\. ERR ") { return .endError(ReplyFailure(line.dropFirst(7))) }
        return .end(ReplyPairs(line.dropFirst(2)))
    }

    private static func parseRowValues(_ line: ArraySlice<UInt8>) -> [[UInt8]?] {
        line.split(separator: .tab, omittingEmptySubsequences: false).map(TSV.unescaped)
    }
}
