import BlockingClient
import ByteCoding
import ClusterModel
import CurlClient
import Digests
import NodeConfig
import NodeLogging
import Synchronization
import SystemIO

/// A bucket of an S3-compatible store.
final class S3Store: ObjectStore {
    /// A store that has answered once is given this long to recover. Before that, the address is more likely wrong.
    static let patienceMs: Int = 300_000
    private static let firstContactAttempts: Int = 4
    /// The attempt from which failures are reported.
    private static let reportedAttempt: Int = 3
    /// Keys without an expiry are read again after this time, because their file may have changed.
    private static let keysLifetimeSeconds: Int = 60

    private let address: S3Address
    private let region: String
    private let encryptionHeaders: [String: String]
    private let source: CredentialSource
    private let http: HTTPClient
    private let onTrouble: TroubleHandler
    private let keys: Mutex<(keys: AccessKeys, renewal: Moment)?> = Mutex(nil)
    private let hasAnswered: Atomic<Bool> = Atomic(false)

    var recheckPausesMs: [Int] { [20, 50, 100, 200] }

    init(_ given: BackupSettings, onTrouble: @escaping TroubleHandler) throws(OperationFailure) {
        let environment: [String: String] = ProcessEnvironment.all.filter { !$0.value.isEmpty }
        let settings: BackupSettings = given.completed(by: environment)
        region = settings.region ?? "us-east-1"
        address = try S3Address(settings, region: region)
        source = try CredentialSource(settings, region: region, environment: environment)
        http = HTTPClient(caFile: settings.caFile)
        let encryption: [String: String?] = [
            "x-amz-server-side-encryption": settings.serverSideEncryption ?? settings.kmsKeyID.map { _ in "aws:kms" },
            "x-amz-server-side-encryption-aws-kms-key-id": settings.kmsKeyID,
        ]
        encryptionHeaders = encryption.compactMapValues(\.self)
        self.onTrouble = onTrouble
    }

    func put(_ name: String, _ bytes: [UInt8]) throws(OperationFailure) {
        // A bucket with Object Lock takes no object without Content-MD5.
        var headers: [String: String] = encryptionHeaders
        headers["content-md5"] = Digests.md5(bytes).map(Base64.encode)
        headers["content-type"] = "application/octet-stream"
        do throws(OperationFailure) {
            _ = try request("PUT", key: address.prefix + name, headers: headers, body: bytes)
        } catch {
            // If only the reply to an attempt was lost, a bucket that forbids overwrites refuses the next one.
            guard error.objectFault == .refused, (try? get(name)) == bytes else { throw error }
        }
    }

    func get(_ name: String) throws(OperationFailure) -> [UInt8]? { try request("GET", key: address.prefix + name) }
    func remove(_ name: String) throws(OperationFailure) { _ = try request("DELETE", key: address.prefix + name) }

    func list(_ directory: String, after name: String, continuing token: String?) throws(OperationFailure) -> ObjectPage
    {
        let prefix: String = address.prefix + directory + "/"
        var query: [String: String] = ["list-type": "2", "delimiter": "/", "prefix": prefix]
        query["continuation-token"] = token
        if token == nil, !name.isEmpty { query["start-after"] = prefix + name }
        let page: String = String(decoding: try request("GET", key: "", query: query) ?? [], as: UTF8.self)
        // Only the last part of a key is needed, and a repository's own names need no escaping.
        let keys: [String] =
            xmlElements("Key", in: page).filter { !$0.hasSuffix("/") }
            + xmlElements("CommonPrefixes", in: page).flatMap { xmlElements("Prefix", in: $0) }
        let names: [String] = keys.compactMap { $0.split(separator: "/").last.map(String.init) }.sorted()
        guard xmlElements("IsTruncated", in: page).first == "true" else { return ObjectPage(names: names) }
        guard let next = xmlElements("NextContinuationToken", in: page).first?.replacing("&amp;", with: "&"),
            next != token
        else {
            throw OperationFailure("\(address.host) does not continue its listing")
        }
        return ObjectPage(names: names, next: next)
    }

    // MARK: Requests

    /// Returns nil if the object does not exist. An empty key stands for the bucket.
    private func request(
        _ method: String,
        key: String,
        query: [String: String] = [:],
        headers: [String: String] = [:],
        body: [UInt8]? = nil
    )
        throws(OperationFailure) -> [UInt8]?
    {
        let deadline: ContinuousClock.Instant = .now + .milliseconds(Self.patienceMs)
        // The random start keeps the nodes from retrying together.
        var backoff: Backoff = Backoff(initialMs: .random(in: 100...200), maxMs: 8000)
        var attempt: Int = 1
        defer { if attempt > Self.reportedAttempt { onTrouble(nil) } }
        while true {
            do throws(OperationFailure) {
                let keys: AccessKeys = try currentKeys()
                var request: HTTPClient.Request = signed(
                    method,
                    key: key,
                    query: query,
                    headers: headers,
                    body: body,
                    keys
                )
                request.silenceSeconds = min(60, 10 * attempt)
                return try content(
                    of: try http.perform(request),
                    method: method,
                    isListing: key.isEmpty,
                    signedWith: keys
                )
            } catch {
                let text: String = "a \(method) at the store \(address.host) fails: \(error)"
                guard error.isTransient else {
                    throw error.objectFault.map { OperationFailure($0, text) } ?? OperationFailure(text)
                }
                let isPatient: Bool = hasAnswered.load(ordering: .relaxed) || attempt < Self.firstContactAttempts
                guard isPatient, .now < deadline else { throw .transient(text) }
                if attempt >= Self.reportedAttempt { onTrouble(text) }
            }
            attempt += 1
            SystemThread.pause(milliseconds: backoff.next())
        }
    }

    private func content(of response: HTTPClient.Response, method: String, isListing: Bool, signedWith keys: AccessKeys)
        throws(OperationFailure)
        -> [UInt8]?
    {
        if response.isSuccess {
            guard !isListing || response.body.suffix(64).contains("</ListBucketResult>".utf8) else {
                throw .transient("the reply is not a complete S3 listing")
            }
            hasAnswered.store(true, ordering: .relaxed)
            return response.body
        }
        let code: String =
            xmlElements("Code", in: String(decoding: response.body.prefix(4096), as: UTF8.self)).first ?? ""
        let reason: String = "status \(response.status)" + (code.isEmpty ? "" : " \(code.prefix(60))")
        if code == "NoSuchKey" || response.isWorthRetrying { hasAnswered.store(true, ordering: .relaxed) }
        if response.status == 404, code == "NoSuchKey", method != "PUT" { return isListing ? [] : nil }
        // A gateway that has no route answers 404 too.
        let isPassing: Bool =
            response.status == 404 && code != "NoSuchBucket"
            || ["RequestTimeout", "OperationAborted", "BadDigest"].contains(code)
        guard !response.isWorthRetrying, !isPassing, !hasRenewed(keys, after: code) else { throw .transient(reason) }
        let advice: String =
            Self.region(namedBy: response).flatMap {
                $0 == region ? nil : "the bucket is in the region \($0), so give --region \($0)"
            }
            ?? "check the bucket, the region, the credentials and the clock"
        throw OperationFailure(.refused, "\(reason); \(advice)")
    }

    /// A refused signature names the bucket's region, and a redirection names an endpoint in it.
    private static func region(namedBy response: HTTPClient.Response) -> String? {
        let text: String = String(decoding: response.body.prefix(4096), as: UTF8.self)
        let inEndpoint: Substring? = xmlElements("Endpoint", in: text).first?.firstMatch(
            of: /s3[.-]([a-z0-9-]+)\.amazonaws\./
        )?.1
        let name: String? = xmlElements("Region", in: text).first ?? inEndpoint.map(String.init)
        return name?.wholeMatch(of: /[A-Za-z0-9_-]{1,40}/) == nil ? nil : name
    }

    private func signed(
        _ method: String,
        key: String,
        query: [String: String],
        headers: [String: String],
        body: [UInt8]?,
        _ keys: AccessKeys
    )
        -> HTTPClient.Request
    {
        let path: String =
            key.isEmpty && !address.bucketPath.isEmpty ? address.bucketPath : address.bucketPath + "/" + key
        var headers: [String: String] = headers
        headers["host"] = address.host
        headers["x-amz-date"] = Moment.now.text.filter { $0 != "-" && $0 != ":" }
        headers["x-amz-content-sha256"] = Hex.encode(Digests.sha256(body ?? []))
        headers["x-amz-security-token"] = keys.sessionToken
        let signer: RequestSigner = RequestSigner(accessKeyID: keys.id, secretKey: keys.secret, region: region)
        headers["authorization"] = signer.authorization(method, path: path, query: query, headers: headers)
        let url: String =
            "\(address.scheme)//\(address.host)\(RequestSigner.escaped(path, keepsSlashes: true))"
            + (query.isEmpty ? "" : "?" + RequestSigner.queryText(query))
        return HTTPClient.Request(method: method, url: url, headers: headers, body: body)
    }

    // MARK: Keys

    /// Temporary keys are renewed halfway through their remaining life, and stay in use if that fails.
    private func currentKeys(renewing: Bool = false) throws(OperationFailure) -> AccessKeys {
        try keys.withLock { held throws(OperationFailure) in
            let now: Int = Moment.now.seconds
            if let held, !renewing, now < held.renewal.seconds { return held.keys }
            let keys: AccessKeys
            do throws(OperationFailure) { keys = try source.fetch(http) } catch {
                guard let old = held?.keys else { throw error }
                if let expiry = old.expiry, expiry.seconds <= now { throw error }
                keys = old
            }
            held = (
                keys,
                Moment(seconds: now + (keys.expiry.map { max(1, ($0.seconds - now) / 2) } ?? Self.keysLifetimeSeconds))
            )
            return keys
        }
    }

    /// Whether the store has rejected the keys, and the source has others.
    private func hasRenewed(_ rejected: AccessKeys, after code: String) -> Bool {
        let codes: [String] = [
            "ExpiredToken", "InvalidToken", "TokenRefreshRequired", "InvalidAccessKeyId", "SignatureDoesNotMatch",
        ]
        guard codes.contains(code), let keys = try? currentKeys(renewing: true) else { return false }
        return keys != rejected && hasAnswered.load(ordering: .relaxed)
    }
}
