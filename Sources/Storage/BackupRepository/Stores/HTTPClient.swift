import BlockingClient
import CCurl
import Synchronization

/// Blocking HTTP requests over libcurl, from any number of threads.
final class HTTPClient: Sendable {
    struct Request {
        var method: String = "GET"
        let url: String
        var headers: [String: String] = [:]
        var body: [UInt8]?
        var usesProxy: Bool = true
        /// The request fails after this long without progress.
        var silenceSeconds: Int = 10
    }

    struct Response {
        let status: Int
        let body: [UInt8]

        var isSuccess: Bool { (200..<300).contains(status) }
        var isWorthRetrying: Bool { status >= 500 || status == 429 || status == 408 }
        var text: String { String(decoding: body, as: UTF8.self) }
    }

    /// A handle keeps its connection open between requests.
    private final class Handle: @unchecked Sendable {
        let curl: UnsafeMutableRawPointer? = ddb_curl_create()
        var body: [UInt8] = []
        deinit { ddb_curl_destroy(curl) }
    }

    private static let loadProblem: String? = ddb_curl_load().map { String(cString: $0) }

    private let caFile: String?
    private let idle: Mutex<[Handle]> = Mutex([])

    init(caFile: String?) { self.caFile = caFile }

    /// A failure is transient unless it concerns certificates.
    func perform(_ request: Request) throws(OperationFailure) -> Response {
        if let problem = Self.loadProblem {
            throw OperationFailure("libcurl cannot be loaded (\(problem)); install the package libcurl4")
        }
        let handle: Handle = idle.withLock { $0.popLast() } ?? Handle()
        defer {
            handle.body = []
            idle.withLock { $0.append(handle) }
        }
        let code: CURLcode = perform(request, on: handle)
        let reason: String = String(cString: ddb_curl_reason(code))
        switch code {
        case CURLE_OK: return Response(status: ddb_curl_status(handle.curl), body: handle.body)
        case CURLE_PEER_FAILED_VERIFICATION, CURLE_SSL_CACERT_BADFILE:
            throw OperationFailure(
                """
                \(reason); the certificate must name that host, and come from a CA in \
                \(caFile ?? "the package ca-certificates"); name a private CA with backup.caFile or AWS_CA_BUNDLE
                """
            )
        default: throw .transient(reason)
        }
    }

    private func perform(_ request: Request, on handle: Handle) -> CURLcode {
        let lines: [String] = request.headers.map { "\($0): \($1)" } + ["Expect:"]
        let list: UnsafeMutablePointer<curl_slist>? = lines.reduce(nil) { ddb_curl_append($0, $1) }
        let curl: UnsafeMutableRawPointer? = handle.curl
        defer { ddb_curl_free_list(list) }
        ddb_curl_reset(curl)
        ddb_curl_pointer(curl, CURLOPT_URL, request.url)
        ddb_curl_pointer(curl, CURLOPT_CUSTOMREQUEST, request.method)
        ddb_curl_pointer(curl, CURLOPT_HTTPHEADER, list)
        if let caFile { ddb_curl_pointer(curl, CURLOPT_CAINFO, caFile) }
        if !request.usesProxy { ddb_curl_pointer(curl, CURLOPT_NOPROXY, "*") }
        let limits: [(CURLoption, Int)] = [
            (CURLOPT_NOSIGNAL, 1), (CURLOPT_CONNECTTIMEOUT, 5), (CURLOPT_LOW_SPEED_LIMIT, 1000),
            (CURLOPT_LOW_SPEED_TIME, request.silenceSeconds),
        ]
        for (option, value) in limits { ddb_curl_number(curl, option, value) }
        ddb_curl_pointer(curl, CURLOPT_WRITEDATA, Unmanaged.passUnretained(handle).toOpaque())
        ddb_curl_writer(curl) { bytes, _, count, context in
            guard let handle = context.map({ Unmanaged<Handle>.fromOpaque($0).takeUnretainedValue() }),
                handle.body.count + count <= objectBytesMax
            else { return 0 }
            handle.body += UnsafeRawBufferPointer(start: bytes, count: count)
            return count
        }
        guard let body = request.body else { return ddb_curl_perform(curl) }
        return body.withUnsafeBytes { bytes in
            ddb_curl_number(curl, CURLOPT_POSTFIELDSIZE, bytes.count)
            ddb_curl_pointer(curl, CURLOPT_POSTFIELDS, bytes.baseAddress)
            return ddb_curl_perform(curl)
        }
    }
}

/// Returns the contents of an XML text's elements of one name. The replies of S3 and STS need no more than this.
func xmlElements(_ name: String, in xml: String) -> [String] {
    let bytes: [UInt8] = Array(xml.utf8)
    let opening: [UInt8] = Array("<\(name)>".utf8)
    let closing: [UInt8] = Array("</\(name)>".utf8)
    var contents: [String] = []
    var start: Int?
    for index in bytes.indices where bytes[index] == UInt8(ascii: "<") {
        if bytes[index...].starts(with: opening) {
            start = index + opening.count
        } else if bytes[index...].starts(with: closing), let first = start.take() {
            contents.append(String(decoding: bytes[first..<index], as: UTF8.self))
        }
    }
    return contents
}
