/// The reason why a request is invalid. The start of the next request is then unknown, so the connection must close.
package struct HTTPParseError: Error, Equatable {
    package let status: HTTPStatus
    package let explanation: String

    init(_ status: HTTPStatus, _ explanation: String) {
        self.status = status
        self.explanation = explanation
    }
}

/// Parses a connection's bytes into requests, and rejects anything that a proxy in front could parse differently.
/// Source: RFC 9112.
package struct HTTPReader {
    package static let headBytesMax = 16 << 10
    package static let bodyBytesMax = 4 << 10
    private static let headersMax = 100

    private var unreadInput: ArraySlice<UInt8> = []
    /// The number of bytes already searched for the end of the header section.
    private var searchedBytes = 0
    private var requestAwaitingBody: (request: HTTPRequest, bodyBytes: Int)?

    package init() {}

    package mutating func append(_ new: some Sequence<UInt8>) {
        if unreadInput.startIndex > 0 { unreadInput = Array(unreadInput)[...] }
        unreadInput += new
    }

    /// Returns the next request, or nil if none is complete yet.
    package mutating func next() throws(HTTPParseError) -> HTTPRequest? {
        if requestAwaitingBody == nil, let head = try consumeHead() {
            let request = try Self.parseRequestHead(head)
            requestAwaitingBody = (request, try Self.parseContentLength(request.headers))
        }
        guard case (var request, let count)? = requestAwaitingBody, unreadInput.count >= count else { return nil }
        request.body = Array(unreadInput.prefix(count))
        unreadInput = unreadInput.dropFirst(count)
        requestAwaitingBody = nil
        return request
    }

    /// Consumes the request line and header lines up to the empty line. Returns nil if they are incomplete.
    private mutating func consumeHead() throws(HTTPParseError) -> [ArraySlice<UInt8>]? {
        unreadInput = unreadInput.drop { $0 == .lineFeed || $0 == .carriageReturn }
        let room = unreadInput.prefix(Self.headBytesMax)
        if let first = room.first, !(0x41...0x5a).contains(first) { throw Self.notHTTPError }
        for end in room.indices.dropFirst(searchedBytes) where room[end] == .lineFeed {
            guard room[..<end].withoutTrailingCR.last == .lineFeed else { continue }
            unreadInput = unreadInput[(end + 1)...]
            searchedBytes = 0
            return room[..<end].withoutTrailingCR.split(separator: .lineFeed, maxSplits: Self.headersMax + 1).map(
                \.withoutTrailingCR
            )
        }
        searchedBytes = room.count
        guard searchedBytes < Self.headBytesMax else {
            throw HTTPParseError(.headTooLarge, "the request headers are longer than \(Self.headBytesMax) bytes")
        }
        return nil
    }

    private static let notHTTPError = HTTPParseError(
        .badRequest,
        "this port speaks HTTP, but the data is not an HTTP request"
    )

    private static func parseRequestHead(_ lines: [ArraySlice<UInt8>]) throws(HTTPParseError) -> HTTPRequest {
        let words = lines[0].split(separator: 0x20, omittingEmptySubsequences: false)
        guard words.count == 3, words[0].isToken, words[2].starts(with: "HTTP/".utf8),
            lines[0].allSatisfy({ (0x20...0x7e).contains($0) })
        else { throw notHTTPError }
        let isOld = words[2].text == "HTTP/1.0"
        guard isOld || words[2].text == "HTTP/1.1" else {
            throw HTTPParseError(.versionNotSupported, "this port speaks HTTP/1.0 and HTTP/1.1")
        }
        let headers = try parseHeaders(lines.dropFirst())
        let (path, query) = try parseTarget(words[1])
        let closes = isOld || headers["connection"]?.lowercased().contains("close") ?? false
        return HTTPRequest(method: words[0].text, path: path, query: query, headers: headers, isKeepAlive: !closes)
    }

    private static func parseHeaders(_ lines: ArraySlice<ArraySlice<UInt8>>) throws(HTTPParseError) -> [String: String]
    {
        guard lines.count <= headersMax else {
            throw HTTPParseError(.headTooLarge, "the request has more than \(headersMax) header lines")
        }
        var headers: [String: String] = [:]
        for line in lines {
            guard let colon = line.firstIndex(of: UInt8(ascii: ":")), line[..<colon].isToken,
                line.allSatisfy({ $0 >= 0x20 || $0 == 0x09 })
            else {
                throw HTTPParseError(.badRequest, "a header line is not of the form `name: value`")
            }
            var value = line[(colon + 1)...].drop { $0 <= 0x20 }
            while let last = value.last, last <= 0x20 { value.removeLast() }
            let name = line[..<colon].text.lowercased()
            headers[name, default: ""] += headers[name] == nil ? value.text : "," + value.text
        }
        return headers
    }

    private static func parseContentLength(_ headers: [String: String]) throws(HTTPParseError) -> Int {
        guard headers["transfer-encoding"] == nil else {
            throw HTTPParseError(
                .lengthRequired,
                "Transfer-Encoding is not supported; send the body with Content-Length"
            )
        }
        guard let text = headers["content-length"] else { return 0 }
        guard !text.isEmpty, text.utf8.allSatisfy({ (0x30...0x39).contains($0) }) else {
            throw HTTPParseError(.badRequest, "Content-Length is not a single number")
        }
        guard let count = Int(text), count <= bodyBytesMax else {
            throw HTTPParseError(.bodyTooLarge, "the body is longer than \(bodyBytesMax) bytes")
        }
        return count
    }

    private static func parseTarget(_ whole: ArraySlice<UInt8>) throws(HTTPParseError) -> (
        path: String, query: [String: String]
    ) {
        let scheme = ["http://", "https://"].first { whole.starts(with: $0.utf8) }
        let target = scheme.map { whole.dropFirst($0.utf8.count).drop { !"/?".utf8.contains($0) } } ?? whole
        let path = target.prefix { $0 != UInt8(ascii: "?") }
        var query: [String: String] = [:]
        for pair in target[path.endIndex...].dropFirst().split(separator: UInt8(ascii: "&")) {
            let name = pair.prefix { $0 != UInt8(ascii: "=") }
            query[try percentDecoded(name)] = try percentDecoded(pair[name.endIndex...].dropFirst())
        }
        return (path.isEmpty ? "/" : path.text, query)
    }

    private static func percentDecoded(_ text: ArraySlice<UInt8>) throws(HTTPParseError) -> String {
        var rest = text
        var bytes = ArraySlice<UInt8>()
        while var byte = rest.popFirst() {
            if byte == UInt8(ascii: "%") {
                guard rest.count >= 2, let value = UInt8(rest.prefix(2).text, radix: 16) else {
                    throw HTTPParseError(.badRequest, "a % in the query is not followed by two hexadecimal digits")
                }
                byte = value
                rest = rest.dropFirst(2)
            }
            bytes.append(byte)
        }
        return bytes.text
    }
}

extension UInt8 {
    fileprivate static let lineFeed: UInt8 = 0x0a
    fileprivate static let carriageReturn: UInt8 = 0x0d
}

extension ArraySlice<UInt8> {
    fileprivate var text: String { String(decoding: self, as: UTF8.self) }
    fileprivate var withoutTrailingCR: Self { last == .carriageReturn ? dropLast() : self }
    fileprivate var isToken: Bool {
        !isEmpty && allSatisfy { (0x21...0x7e).contains($0) && !#""(),/:;<=>?@[\]{}"#.utf8.contains($0) }
    }
}
