import ClusterModel
import Telemetry

/// The wire format has four rows: strings, flags, numbers and optional numbers.
/// Each gateway has a further row, which begins with the word `gateway`. The rows of `SettingsSummary` follow.
extension NodeReport {
    private var roleName: String {
        get { role?.rawValue ?? "" }
        set { role = ReportedRole(rawValue: newValue) }
    }
    private var stateName: String {
        get { state.description }
        set { state = MemberState(name: newValue) }
    }

    private static var textKeyPaths: [WritableKeyPath<Self, String>] {
        [
            \.roleName, \.stateName, \.healthText, \.appliedPosition, \.mysqlAddress, \.httpURL, \.healthProblems,
            \.progressText, \.lastEventID, \.version, \.databaseVersion, \.masterPortAddress, \.linkedNodeIDs,
        ]
    }
    private static var flagKeyPaths: [WritableKeyPath<Self, Bool>] {
        [
            \.isDatabaseHealthy, \.isServing, \.acceptsWrites, \.isInContactWithMaster, \.isSynchronous,
            \.isFailoverPaused, \.hasAutomaticFailover, \.hasHealthProblem, \.isImporting,
        ]
    }
    private static var numberKeyPaths: [WritableKeyPath<Self, Int>] {
        [\.id, \.epoch, \.clientCount, \.databaseUnresponsiveMs]
    }
    private static var optionalNumberKeyPaths: [WritableKeyPath<Self, Int?>] {
        [
            \.lagMs, \.lagBytes, \.failuresTolerated, \.diskFreeBytes, \.diskSizeBytes, \.startedAtUnixMs,
            \.requiredCopies,
        ]
    }

    var wireRows: [[String?]] {
        [
            Self.textKeyPaths.map { self[keyPath: $0] }, Self.flagKeyPaths.map { String(self[keyPath: $0]) },
            Self.numberKeyPaths.map { String(self[keyPath: $0]) },
            Self.optionalNumberKeyPaths.map { self[keyPath: $0].map { String($0) } },
        ] + gateways.map { ["gateway"] + $0.row } + (settings?.rows ?? [])
    }

    init?(rows: [[String?]]) {
        guard rows.count >= 4 else { return nil }
        self.init()
        for (member, text) in zip(Self.textKeyPaths, rows[0]) { self[keyPath: member] = text ?? "" }
        for (member, text) in zip(Self.flagKeyPaths, rows[1]) { self[keyPath: member] = text == "true" }
        for (member, text) in zip(Self.numberKeyPaths, rows[2]) {
            self[keyPath: member] = text.flatMap { Int($0) } ?? 0
        }
        for (member, text) in zip(Self.optionalNumberKeyPaths, rows[3]) {
            self[keyPath: member] = text.flatMap { Int($0) }
        }
        settings = SettingsSummary(rows: rows[4...])
        gateways = rows[4...].filter { $0.first == "gateway" }.compactMap { GatewayStatus(row: Array($0.dropFirst())) }
    }
}

extension SettingsSummary {
    var rows: [[String?]] {
        let lists: [String?] = [pendingKeys, overriddenKeys, unusableKeys].map { $0.joined(separator: " ") }
        return [["settings", "\(isReloadRefused)"] + lists] + sharedValues.sorted(by: <).map { ["setting", $0, $1] }
    }

    /// Returns nil for the report of a release that has no summary.
    init?(rows: some Collection<[String?]>) {
        guard let head = rows.first(where: { $0.first == "settings" && $0.count >= 5 }) else { return nil }
        self.init()
        let lists: [[String]] = head[2...].map { ($0 ?? "").split(separator: " ").map(String.init) }
        isReloadRefused = head[1] == "true"
        (pendingKeys, overriddenKeys, unusableKeys) = (lists[0], lists[1], lists[2])
        for row in rows where row.first == "setting" && row.count >= 3 { sharedValues[row[1] ?? ""] = row[2] }
    }
}
