import BlockingClient
import CCurl
import ClusterModel
import Digests
import Glibc
import NodeConfig
import Synchronization
import SystemIO

/// A bucket of an S3-compatible store, over libcurl.
final class S3Store: ObjectStore {
    private static let attemptsMax: Int = 4
    private static let isCurlReady: Bool = curl_global_init(Int(CURL_GLOBAL_ALL)) == CURLE_OK

    /// A handle keeps its connection open between requests.
    private final class Handle: @unchecked Sendable {
        let curl: UnsafeMutableRawPointer? = curl_easy_init()
        var body: [UInt8] = []
        deinit { curl_easy_cleanup(curl) }
    }

    private let signer: RequestSigner
    private let sessionToken: String?
    private let scheme: String, host: String
    /// The bucket's path, which is empty if the host names the bucket.
    private let bucketPath: String
    private let prefix: String
    private let idle: Mutex<[Handle]> = Mutex([])

    init(_ url: String, _ settings: BackupSettings) throws(OperationFailure) {
        let environment = ProcessEnvironment.all.filter { !$0.value.isEmpty }
        let secret = try settings.secretKeyFile.map(Repository.readSecret).map { String(decoding: $0, as: UTF8.self) }
        guard let id = settings.accessKeyID ?? environment["AWS_ACCESS_KEY_ID"],
            let secret = secret ?? environment["AWS_SECRET_ACCESS_KEY"]
        else {
            throw OperationFailure(
                "\(url) needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or backup.accessKeyId and backup.secretKeyFile"
            )
        }
        let region = settings.region ?? environment["AWS_REGION"] ?? environment["AWS_DEFAULT_REGION"] ?? "us-east-1"
        signer = RequestSigner(accessKeyID: id, secretKey: secret, region: region)
        sessionToken = environment["AWS_SESSION_TOKEN"]
        let parts = url.dropFirst("s3://".count).split(separator: "/").map(String.init)
        let bucket = parts.first ?? ""
        let given = settings.endpoint ?? environment["AWS_ENDPOINT_URL_S3"] ?? environment["AWS_ENDPOINT_URL"]
        // A certificate's wildcard does not cover a bucket name with dots.
        let isInHost = given == nil && !bucket.contains(".")
        let endpoint = given ?? "https://\(isInHost ? bucket + "." : "")s3.\(region).amazonaws.com"
        guard Self.isCurlReady, BackupSettings.isEndpoint(endpoint), case let words = endpoint.split(separator: "/")
        else {
            throw OperationFailure("the endpoint \(endpoint) must be an http or https URL without a path")
        }
        scheme = String(words[0])
        host = String(words[1])
        bucketPath = isInHost ? "" : "/" + bucket
        prefix = parts.dropFirst().map { $0 + "/" }.joined()
    }

    func put(_ name: String, _ bytes: [UInt8]) throws(OperationFailure) {
        _ = try request("PUT", key: prefix + name, body: bytes)
    }
    func get(_ name: String) throws(OperationFailure) -> [UInt8]? { try request("GET", key: prefix + name) }
    func remove(_ name: String) throws(OperationFailure) { _ = try request("DELETE", key: prefix + name) }

    func list(_ directory: String) throws(OperationFailure) -> [String] {
        var names: Set<String> = []
        var query: [String: String] = ["list-type": "2", "delimiter": "/", "prefix": prefix + directory + "/"]
        while true {
            let page = String(decoding: try request("GET", key: "", query: query) ?? [], as: UTF8.self)
            guard page.contains("<ListBucketResult") else {
                throw OperationFailure("\(host) does not answer as an S3 store")
            }
            // Only the last part of a key is needed, and a repository's own names need no escaping.
            let keys =
                Self.elements("Key", in: page)
                + Self.elements("CommonPrefixes", in: page).flatMap { Self.elements("Prefix", in: $0) }
            names.formUnion(keys.compactMap { $0.split(separator: "/").last.map(String.init) })
            guard Self.elements("IsTruncated", in: page).first == "true" else { return names.sorted() }
            let token = Self.elements("NextContinuationToken", in: page).first?.replacing("&amp;", with: "&")
            guard let token, token != query["continuation-token"] else {
                throw OperationFailure("\(host) does not continue its listing")
            }
            query["continuation-token"] = token
        }
    }

    private static func elements(_ name: String, in xml: String) -> [String] {
        xml.split(separator: "<\(name)>", omittingEmptySubsequences: false).dropFirst().map { text in
            String(text.firstRange(of: "</\(name)>").map { text[..<$0.lowerBound] } ?? "")
        }
    }

    /// Returns nil if the object does not exist.
    private func request(_ method: String, key: String, query: [String: String] = [:], body: [UInt8]? = nil)
        throws(OperationFailure) -> [UInt8]?
    {
        var reason = ""
        // The random start keeps the nodes from retrying together.
        var backoff: Backoff = Backoff(initialMs: .random(in: 200...400), maxMs: 60_000)
        for attempt in 0..<Self.attemptsMax {
            if attempt > 0 { SystemThread.pause(milliseconds: backoff.next()) }
            let handle = idle.withLock { $0.popLast() } ?? Handle()
            defer { idle.withLock { $0.append(handle) } }
            let code = perform(
                method, path: key.isEmpty && !bucketPath.isEmpty ? bucketPath : bucketPath + "/" + key, query, body,
                on: handle)
            let status = ddb_curl_status(handle.curl)
            let reply = handle.body
            handle.body = []
            if code == CURLE_OK, (200..<300).contains(status) { return reply }
            let error = Self.elements("Code", in: String(decoding: reply.prefix(4096), as: UTF8.self)).first ?? ""
            if code == CURLE_OK, status == 404, method != "PUT", error != "NoSuchBucket" { return nil }
            reason =
                code == CURLE_OK ? "status \(status) \(error.prefix(60))" : String(cString: curl_easy_strerror(code))
            guard code != CURLE_OK || status >= 500 || status == 429 || error == "RequestTimeout" else {
                throw OperationFailure(
                    "the store \(host) refuses a \(method) with \(reason); check the bucket, the region, the credentials and the clock"
                )
            }
        }
        throw .transient("the store \(host) has failed a \(method) \(Self.attemptsMax) times: \(reason)")
    }

    private func perform(_ method: String, path: String, _ query: [String: String], _ body: [UInt8]?, on handle: Handle)
        -> CURLcode
    {
        var headers = ["host": host, "x-amz-date": Moment.now.text.filter { $0 != "-" && $0 != ":" }]
        headers["x-amz-content-sha256"] = Digests.hex(Digests.sha256(body ?? []))
        headers["x-amz-security-token"] = sessionToken
        headers["authorization"] = signer.authorization(method, path: path, query: query, headers: headers)
        let lines = headers.map { "\($0): \($1)" } + ["Expect:", "Content-Type: application/octet-stream"]
        let list = lines.reduce(nil as UnsafeMutablePointer<curl_slist>?) { curl_slist_append($0, $1) }
        let curl = handle.curl
        defer { curl_slist_free_all(list) }
        curl_easy_reset(curl)
        let url =
            "\(scheme)//\(host)\(RequestSigner.escaped(path, keepsSlashes: true))"
            + (query.isEmpty ? "" : "?" + RequestSigner.queryText(query))
        ddb_curl_pointer(curl, CURLOPT_URL, url)
        ddb_curl_pointer(curl, CURLOPT_CUSTOMREQUEST, method)
        ddb_curl_pointer(curl, CURLOPT_HTTPHEADER, list)
        let limits = [
            (CURLOPT_NOSIGNAL, 1), (CURLOPT_CONNECTTIMEOUT, 5), (CURLOPT_LOW_SPEED_LIMIT, 1000),
            (CURLOPT_LOW_SPEED_TIME, 10),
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
        guard let body else { return curl_easy_perform(curl) }
        return body.withUnsafeBytes { bytes in
            ddb_curl_number(curl, CURLOPT_POSTFIELDSIZE, bytes.count)
            ddb_curl_pointer(curl, CURLOPT_POSTFIELDS, bytes.baseAddress)
            return curl_easy_perform(curl)
        }
    }
}
