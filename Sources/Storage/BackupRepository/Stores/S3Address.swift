import BlockingClient
package import NodeConfig

/// The URL of a bucket, and the prefix of the repository in it.
struct S3Address: Equatable {
    let scheme: String
    let host: String
    /// It is empty if the host names the bucket.
    let bucketPath: String
    let prefix: String

    init(_ settings: BackupSettings, region: String) throws(OperationFailure) {
        let parts: [String] = (settings.repository ?? "").dropFirst("s3://".count).split(separator: "/").map(
            String.init
        )
        let bucket: String = parts.first ?? ""
        let endpoint: String = settings.endpoint ?? "https://s3.\(region).\(amazonDomain(of: region))"
        guard BackupSettings.isEndpoint(endpoint) else {
            throw OperationFailure("the endpoint \(endpoint) must be an http or https URL without a path")
        }
        let isInHost: Bool =
            switch settings.addressing {
            case .path: false
            case .virtualHost: true
            // A certificate's wildcard does not cover a bucket name with dots.
            case .auto: settings.endpoint == nil && !bucket.contains(".")
            }
        let words: [Substring] = endpoint.split(separator: "/")
        scheme = String(words[0])
        host = (isInHost ? bucket + "." : "") + words[1]
        bucketPath = isInHost ? "" : "/" + bucket
        prefix = parts.dropFirst().map { $0 + "/" }.joined()
    }
}

extension BackupSettings {
    package var isInBucket: Bool { repository?.hasPrefix("s3://") == true }

    /// Fills in the address, the region and the CA that the variables or the profile of Amazon's tools give.
    package func completed(by environment: [String: String]) -> BackupSettings {
        guard isInBucket else { return self }
        func first(_ names: String...) -> String? { names.compactMap { environment[$0] }.first { !$0.isEmpty } }
        let profile: [String: String] = (try? AWSProfile(environment)?.values()) ?? [:]
        var settings: BackupSettings = self
        settings.endpoint = endpoint ?? first("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL") ?? profile["endpoint_url"]
        settings.region = region ?? first("AWS_REGION", "AWS_DEFAULT_REGION") ?? profile["region"]
        settings.caFile =
            caFile ?? first("AWS_CA_BUNDLE") ?? profile["ca_bundle"] ?? first("CURL_CA_BUNDLE", "SSL_CERT_FILE")
        return settings
    }
}
