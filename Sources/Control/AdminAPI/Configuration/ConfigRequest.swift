package import ClusterModel

package enum ConfigRequest: Equatable, Codable, Sendable {
    /// The reply has the node's settings, once it has applied what it can.
    case get
    /// Asks for the global value of one variable in the node's database.
    case variable(name: String)
    case history
    /// Asks the master to have every member check the change, and then to store it.
    case change(ConfigChange)
    /// Validates the change on one node, without storing it. The reply has the settings that the change would lead to.
    case check(ConfigChange)
    /// Asks for the contents of the node's `backup.keyFile`.
    case backupKey
    /// Tests the repository that the change names.
    case probeBackup(ConfigChange, probe: RepositoryProbe)
    /// Gives one node entries that the sender has numbered. It is the request of `.config set`.
    case merge(ClusterConfiguration, isBackupAccess: Bool)

    var auditText: String? {
        func text(_ values: [String: String?], _ isBackupAccess: Bool) -> String {
            let listed: [String] = values.sorted { $0.key < $1.key }.map { key, value in
                key + (value.map { key == AlarmReceiver.key ? "" : "=" + $0 } ?? " (unset)")
            }
            return isBackupAccess ? "config set-backup" : "config set " + listed.joined(separator: ", ").prefix(500)
        }
        switch self {
        case .get, .variable, .history, .check: return nil
        case .backupKey: return "config backup-key"
        case .probeBackup(_, let probe): return probe.step == .write ? "config probe-backup" : nil
        case .change(let change): return text(change.values, change.isBackupAccess)
        case .merge(let entries, let isBackupAccess): return text(entries.entries.mapValues(\.value), isBackupAccess)
        }
    }
}

package struct ConfigChange: Equatable, Codable, Sendable {
    /// Nil removes the cluster's value.
    package let values: [String: String?]
    /// Whether a value that the server adjusts, or that does not fit a machine, is accepted.
    package var isForced: Bool = false
    /// Whether `ddbnode backup enable` has made the change, which may then say how to reach the repository.
    package var isBackupAccess: Bool = false

    package init(_ values: [String: String?], isForced: Bool = false, isBackupAccess: Bool = false) {
        self.values = values
        self.isForced = isForced
        self.isBackupAccess = isBackupAccess
    }
}

/// One step of the proof that all nodes read and write one repository: each writes an object, and then reads those of
/// all.
package struct RepositoryProbe: Equatable, Codable, Sendable {
    package enum Step: String, Codable, Sendable { case write, read, remove }

    package let step: Step
    /// The random number that names the objects of this proof.
    package let token: UInt64
    package let nodes: [Int]

    package init(_ step: Step, token: UInt64, nodes: [Int]) {
        self.step = step
        self.token = token
        self.nodes = nodes
    }
}
