import NodeConfig

/// Combines the settings of `ddbnode backup enable` with those that the cluster has for the same repository.
package enum RepositoryAccess {
    /// The value of `--server-side-encryption` that removes the former one.
    package static let noEncryption: String = "none"

    private static let endpoint: String = "backup.endpoint"
    private static let addressing: String = "backup.addressing"
    private static let encryption: String = "backup.serverSideEncryption"
    private static let kmsKey: String = "backup.kmsKeyId"

    /// Returns the keys to change, with nil for those to remove.
    ///
    /// A setting that is not given again stays with its repository, unless it depends on one that changes.
    package static func changes(given: [String: String], former: [String: String]) -> [String: String?] {
        var dropped: [String] =
            given[ClusterKeys.repository] == former[ClusterKeys.repository] ? [] : ClusterKeys.backupAccess
        if let new = given[endpoint], host(of: new) != former[endpoint].map(host) {
            dropped += ["backup.region", addressing, "backup.caFile"]
        }
        if given[encryption].map({ !$0.hasPrefix("aws:kms") }) == true { dropped.append(kmsKey) }
        if given[kmsKey] != nil, former[encryption]?.hasPrefix("aws:kms") == false { dropped.append(encryption) }
        var changes: [String: String?] = given.mapValues { $0 }
        for key in dropped where given[key] == nil { changes.updateValue(nil, forKey: key) }
        for (key, value) in [encryption: noEncryption, addressing: "auto"] where given[key] == value {
            changes.updateValue(nil, forKey: key)
        }
        return changes
    }

    private static func host(of endpoint: String) -> Substring {
        endpoint.firstMatch(of: /\/\/(\[[^\]]*\]|[^:\/]*)/)?.1 ?? ""
    }
}
