import ClusterModel

// The manual offers `.config`, `.backup`, `.import` and `.rotate`, each with an action and a message in `HexRows`.
// Operators' scripts depend on them, while the command line sends `.control`.

extension AdminRequest {
    /// Returns nil if the action is unknown or the message is malformed.
    package init?(dotCommand name: String, action: String, message: String) {
        guard let rows = HexRows.decode(message) else { return nil }
        let request: AdminRequest? =
            switch name {
            case ".config": ConfigRequest(action: action, HexRows.fields(in: rows)).map { .config($0) }
            case ".backup": BackupAction(rawValue: action).map { .backup(BackupRequest($0, message: message)) }
            case ".import":
                ImportAction(rawValue: action).flatMap { ImportRequest($0, message: message) }.map { .importing($0) }
            default: RotationAction(rawValue: action).map { .rotate($0, secret: rows.first?.first) }
            }
        guard let request else { return nil }
        self = request
    }
}

extension ConfigRequest {
    fileprivate init?(action: String, _ fields: [String: String]) {
        guard let entries = ClusterConfiguration(entriesText: fields["changes"] ?? "") else { return nil }
        let values: [String: String?] = entries.entries.mapValues(\.value)
        switch action {
        case "get": self = .get
        case "backup-key": self = .backupKey
        case "check": self = .check(ConfigChange(values))
        case "set", "set-backup": self = .merge(entries, isBackupAccess: action != "set")
        case "probe-backup":
            guard let step = fields["step"].flatMap(RepositoryProbe.Step.init),
                let token = fields["token"].flatMap({ UInt64($0) })
            else {
                return nil
            }
            let nodes: [Int] = (fields["nodes"] ?? "").split(separator: " ").compactMap { Int($0) }
            self = .probeBackup(
                ConfigChange(values, isBackupAccess: true),
                probe: RepositoryProbe(step, token: token, nodes: nodes)
            )
        default: return nil
        }
    }
}
