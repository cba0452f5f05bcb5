/// One request of HTTP/1.0 or 1.1. Source: RFC 9110, RFC 9112.
package struct HTTPRequest: Equatable, Sendable {
    package let method: String
    package let path: String
    /// Decoded; of a name that comes twice, the last value.
    package let query: [String: String]
    /// By their names in lower case; those that come twice are joined by a comma.
    package let headers: [String: String]
    /// Another request may follow on its connection.
    package let keepsConnection: Bool
    package internal(set) var body: [UInt8] = []

    /// Nil where there are none that can be read. Source: RFC 7617.
    package var credentials: (user: [UInt8], password: [UInt8])? {
        guard let words = headers["authorization"]?.split(separator: " "), words.count == 2, words[0].lowercased() == "basic",
            let bytes = Self.decoded(base64: words[1].utf8), let colon = bytes.firstIndex(of: UInt8(ascii: ":"))
        else { return nil }
        return (Array(bytes[..<colon]), Array(bytes[(colon + 1)...]))
    }

    /// A page of another site has made a browser send it.
    package var isOfOtherSite: Bool {
        if let site = headers["sec-fetch-site"] { return site != "same-origin" && site != "none" }
        guard let origin = headers["origin"] else { return false }
        return !["http://", "https://"].contains { $0 + (headers["host"] ?? "") == origin }
    }

    /// It names its server in a way that nobody's name server can point at another machine.
    package var namesAddress: Bool {
        guard let host = headers["host"]?.prefix(while: { $0 != ":" }) else { return true }
        return host == "localhost" || host.hasPrefix("[") || host.utf8.allSatisfy { "0123456789.".utf8.contains($0) }
    }

    private static let base64Digits = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)

    private static func decoded(base64 text: Substring.UTF8View) -> [UInt8]? {
        var (bytes, held, bits) = ([UInt8](), 0, 0)
        for digit in text.prefix(while: { $0 != UInt8(ascii: "=") }) {
            guard let value = base64Digits.firstIndex(of: digit) else { return nil }
            (held, bits) = ((held << 6 | value) & 0xffff, bits + 6)
            guard bits >= 8 else { continue }
            bits -= 8
            bytes.append(UInt8(truncatingIfNeeded: held >> bits))
        }
        return bytes
    }
}
