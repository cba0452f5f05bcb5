/// The word after `.config`.
package enum ConfigAction: String, Sendable {
    case get, check, set
    case backupKey = "backup-key"
    case probeBackup = "probe-backup"
    case setBackup = "set-backup"
}

/// A request about one node's configuration. Changes are in the text format of the cluster's configuration.
package enum ConfigRequest: Equatable, Sendable {
    /// The reply is a `ConfigReport`.
    case get
    /// Validates the changes and stores nothing. The reply is the `ConfigReport` that they would lead to.
    case check(changes: String)
    case set(changes: String)
    /// Asks for the contents of the node's `backup.keyFile`.
    case backupKey
    /// Tests the repository that the changes name.
    case probeBackup(changes: String, RepositoryProbe)
    case setBackup(changes: String)

    /// Returns nil if the message is malformed.
    package init?(_ action: ConfigAction, message: String) {
        let fields: [String: String] = CommandMessage.fields(in: message)
        let changes: String = fields["changes"] ?? ""
        switch action {
        case .get: self = .get
        case .check: self = .check(changes: changes)
        case .set: self = .set(changes: changes)
        case .backupKey: self = .backupKey
        case .setBackup: self = .setBackup(changes: changes)
        case .probeBackup:
            guard let step = fields["step"].flatMap(RepositoryProbe.Step.init), let token = fields["token"].flatMap({ UInt64($0) }) else {
                return nil
            }
            let nodes: [Int] = (fields["nodes"] ?? "").split(separator: " ").compactMap { Int($0) }
            self = .probeBackup(changes: changes, RepositoryProbe(step, token: token, nodes: nodes))
        }
    }

    package var command: AdminCommand {
        switch self {
        case .get: return .config(.get, message: "")
        case .backupKey: return .config(.backupKey, message: "")
        case .check(let changes): return .config(.check, message: CommandMessage.encode(fields: ["changes": changes]))
        case .set(let changes): return .config(.set, message: CommandMessage.encode(fields: ["changes": changes]))
        case .setBackup(let changes): return .config(.setBackup, message: CommandMessage.encode(fields: ["changes": changes]))
        case .probeBackup(let changes, let probe):
            let fields: KeyValuePairs<String, String?> = [
                "changes": changes, "step": probe.step.rawValue, "token": "\(probe.token)",
                "nodes": probe.nodes.map(String.init).joined(separator: " "),
            ]
            return .config(.probeBackup, message: CommandMessage.encode(fields: fields))
        }
    }

    /// The audit log gets no keys of backups, and nothing about a request that only reads.
    var auditText: String? {
        switch self {
        case .get, .check: return nil
        case .backupKey: return "config backup-key"
        case .setBackup: return "config set-backup"
        case .probeBackup(_, let probe): return probe.step == .write ? "config probe-backup" : nil
        case .set(let changes):
            let lines: [[Substring]] = changes.split(separator: "\n").map { $0.split(separator: " ", maxSplits: 3) }
            let listed: [String] = lines.map { ($0.first ?? "") + ($0.count == 4 ? "=\($0[3])" : " (unset)") }
            return "config set " + listed.joined(separator: ", ").prefix(500)
        }
    }
}

/// One step of the proof that all nodes read and write one repository: each writes an object, and then reads those of all.
package struct RepositoryProbe: Equatable, Sendable {
    package enum Step: String, Sendable { case write, read, remove }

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

/// The word after `.rotate`. The steps of a secret's rotation have the new secret as their message.
package enum RotationAction: String, Sendable {
    case accept, use, retire, certificate

    package func command(encodedSecret: String) -> AdminCommand { .rotate(self, message: CommandMessage.encode([[encodedSecret]])) }

    package static func encodedSecret(in message: String) -> String? { CommandMessage.decode(message)?.first?.first }
}
