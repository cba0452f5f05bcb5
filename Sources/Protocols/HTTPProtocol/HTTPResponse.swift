/// Source: RFC 9110, section 15.
package enum HTTPStatus: String, Sendable {
    case ok = "200 OK"
    case accepted = "202 Accepted"
    case badRequest = "400 Bad Request"
    case unauthorized = "401 Unauthorized"
    case forbidden = "403 Forbidden"
    case notFound = "404 Not Found"
    case methodNotAllowed = "405 Method Not Allowed"
    case lengthRequired = "411 Length Required"
    case preconditionFailed = "412 Precondition Failed"
    case bodyTooLarge = "413 Content Too Large"
    case headTooLarge = "431 Request Header Fields Too Large"
    case unavailable = "503 Service Unavailable"
    case versionNotSupported = "505 HTTP Version Not Supported"
}

package struct HTTPResponse: Sendable {
    package let status: HTTPStatus
    private var headers: [String]
    private let body: [UInt8]?

    /// - Parameter body: the complete body, or nil if the body is streamed until the connection closes.
    package init(_ status: HTTPStatus, type: String, body: [UInt8]?) {
        self.status = status
        self.body = body
        headers = ["Content-Type: \(type)", "Cache-Control: no-store", "X-Content-Type-Options: nosniff"]
    }

    /// Returns the response with an added header. `value` must not contain client input.
    package func addingHeader(_ name: String, _ value: String) -> HTTPResponse {
        var response = self
        response.headers.append("\(name): \(value)")
        return response
    }

    /// Serializes the response. A response to HEAD has the body's length but no body, and a response to OPTIONS has an
    /// empty body.
    package func encode(answering method: String, isLast: Bool, into out: inout [UInt8]) {
        let body = method == "OPTIONS" ? [] : body
        var lines = ["HTTP/1.1 \(status.rawValue)"] + headers
        if let body { lines.append("Content-Length: \(body.count)") }
        if isLast { lines.append("Connection: close") }
        out += (lines.joined(separator: "\r\n") + "\r\n\r\n").utf8
        if let body, method != "HEAD" { out += body }
    }
}
