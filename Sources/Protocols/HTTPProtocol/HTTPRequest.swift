/// One request of HTTP/1.0 or 1.1. Source: RFC 9110, RFC 9112.
package struct HTTPRequest: Equatable, Sendable {
    package let method: String
    package let path: String
    /// The percent-decoded query parameters. If a name is repeated, the last value wins.
    package let query: [String: String]
    /// The headers by lowercase name. The values of a repeated header are joined with commas.
    package let headers: [String: String]
    /// Whether the connection stays open for another request.
    package let isKeepAlive: Bool
    package internal(set) var body: [UInt8] = []

    /// The Basic authentication credentials, or nil if they are missing or malformed. Source: RFC 7617.
    package var credentials: (user: [UInt8], password: [UInt8])? {
        guard let words = headers["authorization"]?.split(separator: " "), words.count == 2,
            words[0].lowercased() == "basic", let bytes = Self.decoded(base64: words[1].utf8),
            let colon = bytes.firstIndex(of: UInt8(ascii: ":"))
        else { return nil }
        return (Array(bytes[..<colon]), Array(bytes[(colon + 1)...]))
    }

    /// Whether a browser sent the request on behalf of a page from another origin.
    package var isCrossOrigin: Bool {
        if let site = headers["sec-fetch-site"] { return site != "same-origin" && site != "none" }
        guard let origin = headers["origin"] else { return false }
        return !["http://", "https://"].contains { $0 + (headers["host"] ?? "") == origin }
    }

    /// Whether the Host header is absent, `localhost` or an IP address, none of which DNS rebinding can redirect.
    package var isSafeFromDNSRebinding: Bool {
        guard let host = headers["host"]?.prefix(while: { $0 != ":" }) else { return true }
        return host == "localhost" || host.hasPrefix("[") || host.utf8.allSatisfy { "0123456789.".utf8.contains($0) }
    }

    private static let base64Digits = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)

    private static func decoded(base64 text: Substring.UTF8View) -> [UInt8]? {
        var bytes = [UInt8]()
        var held = 0
        var bits = 0
        for digit in text.prefix(while: { $0 != UInt8(ascii: "=") }) {
            guard let value = base64Digits.firstIndex(of: digit) else { return nil }
            held = (held << 6 | value) & 0xffff
            bits = bits + 6
            guard bits >= 8 else { continue }
            bits -= 8
            bytes.append(UInt8(truncatingIfNeeded: held >> bits))
        }
        return bytes
    }
}
