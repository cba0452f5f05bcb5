import AdminAPI

extension ConfigReport {
    /// The row without a key has the revision as its value, and the error of a reload as its reason.
    var table: AdminTable {
        AdminTable(
            ["key", "value", "next", "origin", "cluster", "state", "reason", "proven"],
            [[nil, "\(revision)", nil, nil, nil, nil, reloadError, nil]]
                + settings.map {
                    [
                        $0.key, $0.value, $0.nextValue, $0.origin, $0.clusterValue, $0.state.rawValue, $0.reason,
                        $0.provenValue,
                    ]
                }
        )
    }

    init?(rows: [[String?]]) {
        guard let head = rows.first, rows.allSatisfy({ $0.count >= 8 }), let revision = head[1].flatMap({ Int($0) })
        else { return nil }
        let settings: [Setting] = rows.dropFirst().map { row in
            var setting: Setting = Setting(row[0] ?? "", origin: row[3] ?? "")
            (setting.value, setting.nextValue, setting.clusterValue) = (row[1], row[2], row[4])
            (setting.state, setting.reason, setting.provenValue) = (
                row[5].flatMap(Setting.State.init) ?? .applied, row[6], row[7]
            )
            return setting
        }
        self.init(revision: revision, settings: settings, reloadError: head[6])
    }
}
