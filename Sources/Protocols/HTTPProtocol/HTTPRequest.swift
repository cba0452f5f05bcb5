import ByteCoding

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
            words[0].lowercased() == "basic"
        else { return nil }
        let digits: Substring = Substring(words[1].utf8.prefix { $0 != UInt8(ascii: "=") })
        guard let bytes = Base64.decode(digits), let colon = bytes.firstIndex(of: UInt8(ascii: ":")) else { return nil }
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
}
