package import AdminAPI
import ClusterModel

// Release 0.3.0 sends an `AdminRequest` as `.config`, `.backup`, `.import` or `.rotate`, with an action and a
// `CommandMessage`.

extension AdminRequest {
    /// A change that is only checked must override every entry. A node of release 0.3.0 accepts no greater lead over
    /// its own revision.
    package static let revisionLeadMax: Int = 1 << 20

    /// Returns nil if the action is unknown or the message is malformed.
    package init?(releasedCommand name: String, action: String, message: String) {
        guard let rows = CommandMessage.decode(message) else { return nil }
        let request: AdminRequest? =
            switch name {
            case ".config": ConfigRequest(action: action, CommandMessage.fields(in: rows)).map { .config($0) }
            case ".backup": BackupAction(rawValue: action).map { .backup(BackupRequest($0, message: message)) }
            case ".import":
                ImportAction(rawValue: action).flatMap { ImportRequest($0, message: message) }.map { .importing($0) }
            default: RotationAction(rawValue: action).map { .rotate($0, secret: rows.first?.first) }
            }
        guard let request else { return nil }
        self = request
    }

    /// Nil if release 0.3.0 has no such request.
    package var releasedLine: String? {
        func config(_ action: String, _ entries: ClusterConfiguration, _ probe: RepositoryProbe? = nil) -> String {
            let fields: KeyValuePairs<String, String?> = [
                "changes": entries.releasedText, "step": probe?.step.rawValue, "token": probe.map { "\($0.token)" },
                "nodes": probe?.nodes.map(String.init).joined(separator: " "),
            ]
            return ".config \(action) " + CommandMessage.encode(fields: fields)
        }
        func trial(_ change: ConfigChange) -> ClusterConfiguration {
            ClusterConfiguration(change.values, revision: Self.revisionLeadMax, author: "check")
        }
        return switch self {
        case .features, .upgradeState, .sessions, .activity, .importing(.allow), .config(.variable), .config(.history),
            .config(.change):
            nil
        case .config(.get): ".config get"
        case .config(.backupKey): ".config backup-key"
        // `backup enable` has tested the repository, and release 0.3.0 has no check for its keys.
        case .config(.check(let change)): change.isBackupAccess ? ".config get" : config("check", trial(change))
        case .config(.probeBackup(let change, let probe)): config("probe-backup", trial(change), probe)
        case .config(.merge(let entries, let isBackupAccess)): config(isBackupAccess ? "set-backup" : "set", entries)
        case .backup(let request): ".backup \(request.action.rawValue) \(request.message)"
        case .importing(let request): ".import \(request.action.rawValue) \(request.message)"
        case .rotate(let action, let secret):
            ".rotate \(action.rawValue) " + (secret.map { CommandMessage.encode([[$0]]) } ?? "")
        }
    }
}

extension ConfigRequest {
    fileprivate init?(action: String, _ fields: [String: String]) {
        guard let entries = ClusterConfiguration(releasedText: fields["changes"] ?? "") else { return nil }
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

extension AdminReply {
    package var releasedTable: AdminTable {
        func pairs(_ rows: [[String]]) -> AdminTable { AdminTable(["name", "value"], rows) }
        switch self {
        case .features, .history, .changed, .upgradeState, .sessions, .activity: return pairs([])
        case .settings(let report): return report.table
        case .jobStarted(let id): return pairs([["job", id]])
        case .job(.running(let progress)): return pairs([["progress", progress]])
        case .job(.failed(let error)): return pairs([["error", error]])
        case .job(.done(let bases, let tables, let changes)):
            let records: [[String]] =
                bases.map { [$0.position, $0.history] } + tables.map { ["\($0.rowCount)", $0.position, $0.time] }
            return pairs(
                [["done", "true"]] + (records + changes.map(\.fields)).map { ["row", CommandMessage.encode([$0])] }
            )
        case .archiveEnd(let last, let time):
            return AdminTable(["position", "time"], [["\(Position(last))", "\(time.seconds)"]])
        case .findings(let findings): return AdminTable(ImportFinding.columns, findings.map(\.row))
        case .importStatus(let report): return pairs(report.rows)
        case .values(let values): return pairs(values.sorted(by: <).map { [$0, $1] })
        }
    }

    /// - Parameter table: the rows of the reply, or a row of name and value for each of its fields.
    package init?(releasedRows table: [[String?]], to request: AdminRequest) {
        let rows: [[String]] = table.map { $0.compactMap(\.self) }
        let fields: [String: String] = CommandMessage.fields(in: rows)
        switch request {
        case .features, .upgradeState, .sessions, .activity, .importing(.allow), .config(.variable), .config(.history),
            .config(.change):
            return nil
        case .config(.get), .config(.check), .config(.merge):
            guard let report = ConfigReport(rows: table) else { return nil }
            self = .settings(report)
        case .config(.backupKey), .config(.probeBackup), .rotate: self = .values(fields)
        case .importing(.check), .importing(.start): self = .findings(rows.compactMap(ImportFinding.init))
        case .importing: self = .importStatus(ImportReport(rows: rows))
        case .backup(.archiveEnd):
            guard let row = rows.first, row.count == 2, let seconds = UInt32(row[1]) else { return nil }
            self = .archiveEnd(last: GTID(row[0]), checkedAt: Moment(seconds: Int(seconds)))
        case .backup(.status):
            let records: [[String]] = rows.filter { $0.count == 2 && $0[0] == "row" }.compactMap {
                CommandMessage.decode($0[1])?.first
            }
            self = .job(
                fields["error"].map { .failed($0) } ?? fields["progress"].map { .running(progress: $0) }
                    ?? Self.result(records)
            )
        case .backup: self = .jobStarted(id: fields["job"] ?? "")
        }
    }

    /// The number of fields tells the kind of a record.
    private static func result(_ records: [[String]]) -> BackupJobStatus {
        .done(
            bases: records.filter { $0.count == 2 }.map { CreatedBase(position: $0[0], history: $0[1]) },
            tables: records.filter { $0.count == 3 }.map {
                RestoredTable(rowCount: Int($0[0]) ?? 0, position: $0[1], time: $0[2])
            },
            changes: records.filter { $0.count == 6 }.map {
                LoggedChange(
                    time: $0[0],
                    gtid: $0[1],
                    table: $0[2],
                    kind: $0[3],
                    rowCount: Int($0[4]),
                    history: $0[5].isEmpty ? nil : $0[5]
                )
            }
        )
    }
}
