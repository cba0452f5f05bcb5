import CCurl
import Synchronization

/// Blocking HTTP requests over libcurl, from any number of threads.
package final class HTTPClient: Sendable {
    package struct Request: Sendable {
        package let method: String
        package let url: String
        package var headers: [String: String]
        package let body: [UInt8]?
        package let usesProxy: Bool
        /// The request fails after this long without progress.
        package var silenceSeconds: Int = 10
        /// The limit on the whole request, or 0 if it has none.
        package var secondsMax: Int = 0

        package init(
            method: String = "GET",
            url: String,
            headers: [String: String] = [:],
            body: [UInt8]? = nil,
            usesProxy: Bool = true
        ) {
            self.method = method
            self.url = url
            self.headers = headers
            self.body = body
            self.usesProxy = usesProxy
        }
    }

    package struct Response {
        package let status: Int
        package let body: [UInt8]

        package var isSuccess: Bool { (200..<300).contains(status) }
        package var isWorthRetrying: Bool { status >= 500 || status == 429 || status == 408 }
        package var text: String { String(decoding: body, as: UTF8.self) }
    }

    /// No description contains the URL.
    package enum Failure: Error, CustomStringConvertible {
        case missingLibrary(String)
        case certificate(String, caFile: String?)
        case transfer(String)

        package var description: String {
            switch self {
            case .missingLibrary(let reason): "libcurl cannot be loaded (\(reason)); install the package libcurl4"
            case .certificate(let reason, let caFile):
                """
                \(reason); the certificate must name that host, and come from a CA in \
                \(caFile ?? "the package ca-certificates")
                """
            case .transfer(let reason): reason
            }
        }
    }

    /// A handle keeps its connection open between requests.
    private final class Handle: @unchecked Sendable {
        let curl: UnsafeMutableRawPointer? = ddb_curl_create()
        let bodyBytesMax: Int
        var body: [UInt8] = []

        init(bodyBytesMax: Int) { self.bodyBytesMax = bodyBytesMax }
        deinit { ddb_curl_destroy(curl) }
    }

    private static let loadProblem: String? = ddb_curl_load().map { String(cString: $0) }

    private let caFile: String?
    private let responseBytesMax: Int
    private let idle: Mutex<[Handle]> = Mutex([])

    package init(caFile: String?, responseBytesMax: Int) {
        self.caFile = caFile
        self.responseBytesMax = responseBytesMax
    }

    package func send(_ request: Request) throws(Failure) -> Response {
        if let problem = Self.loadProblem { throw .missingLibrary(problem) }
        let handle: Handle = idle.withLock { $0.popLast() } ?? Handle(bodyBytesMax: responseBytesMax)
        defer {
            handle.body = []
            idle.withLock { $0.append(handle) }
        }
        let code: CURLcode = perform(request, on: handle)
        let reason: String = String(cString: ddb_curl_reason(code))
        switch code {
        case CURLE_OK: return Response(status: ddb_curl_status(handle.curl), body: handle.body)
        case CURLE_PEER_FAILED_VERIFICATION, CURLE_SSL_CACERT_BADFILE: throw .certificate(reason, caFile: caFile)
        default: throw .transfer(reason)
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
            (CURLOPT_LOW_SPEED_TIME, request.silenceSeconds), (CURLOPT_TIMEOUT, request.secondsMax),
        ]
        for (option, value) in limits { ddb_curl_number(curl, option, value) }
        ddb_curl_pointer(curl, CURLOPT_WRITEDATA, Unmanaged.passUnretained(handle).toOpaque())
        ddb_curl_writer(curl) { bytes, _, count, context in
            guard let handle = context.map({ Unmanaged<Handle>.fromOpaque($0).takeUnretainedValue() }),
                handle.body.count + count <= handle.bodyBytesMax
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
