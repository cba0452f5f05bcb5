import AdminAPI
import ClusterModel
import JSONCoding
import Maintenance
import NodeConfig
import Telemetry

/// `ddbnode config`.
package struct ConfigClient {
    private typealias Row = (node: Int, setting: ConfigReport.Setting)

    private static let cautions: [String: String] = [
        "pool.connectionsMax":
            "A pool that has grown by more than 384 since a node's start needs ddbnode restart --rolling.",
        "replication.acks":
            """
        With less than a majority, failover is not automatic, and can lose acknowledged writes. With 0, commits \
        are asynchronous.
        """,
        "failover.electionTimeoutMs": "Nodes that differ in this key can cause elections, so restart them now.",
    ]

    private let client: ClusterClient
    private let terminal: Terminal
    private let session: ConfigSession

    package init(_ client: ClusterClient, _ terminal: Terminal) throws(CommandFailure) {
        self.client = client
        self.terminal = terminal
        session = try ConfigSession(client)
    }

    /// The settings of the master, or else of the node with the latest copy.
    private var newest: [ConfigReport.Setting] { session.reports[newestNode]?.settings ?? [] }

    private var newestNode: Int {
        session.cluster.master?.id ?? session.reports.max { ($0.value.revision, $1.key) < ($1.value.revision, $0.key) }?
            .key
            ?? session.cluster.reportedBy
    }

    /// A witness counts only for the keys that it has a state about, because it uses few of them.
    private func rows(of key: String, in reports: [Int: ConfigReport]) -> [Row] {
        reports.sorted { $0.key < $1.key }.compactMap { id, report in
            let setting: ConfigReport.Setting = report[key] ?? ConfigReport.Setting(key, origin: "built-in")
            return session.cluster.member(id)?.isWitness == true && setting.state == .applied ? nil : (id, setting)
        }
    }

    // MARK: Reading

    /// Lists the cluster's values, or only the server options among them.
    package func list(onlyOptions: Bool) {
        let found: [ConfigReport.Setting] = newest.filter {
            $0.clusterValue != nil && (!onlyOptions || ClusterKeys.option(in: $0.key) != nil)
        }
        let source: (ConfigReport.Setting) -> String = { $0.isFromSetGlobal ? "SET GLOBAL" : "config set" }
        let lines: [String] =
            found.isEmpty
            ? [
                """
                The cluster has no \(onlyOptions ? "server options" : "values") of its own. ddbnode config set adds \
                one.
                """
            ]
            : StatusScreen.table(
                ["KEY", "VALUE", "FROM"],
                found.map { [$0.key, Self.clipped($0.clusterValue), source($0)] }
            )
        terminal.result(
            lines,
            json: .object([
                ("configuration", .object(found.map { ($0.key, JSON(inferredFrom: $0.clusterValue)) })),
                ("sources", .object(found.map { ($0.key, .text(source($0))) })),
            ])
        )
    }

    /// Lists the latest changes of all keys, or of one.
    package func history(of key: String?, limit: Int) throws(CommandFailure) {
        guard case .history(let all) = try client.send(.config(.history), to: newestNode) else {
            throw .malformedReply(of: newestNode)
        }
        let changes: [ClusterConfiguration.Change] = all.filter { key == nil || $0.key == key }.suffix(limit)
        let rows: [[String?]] = changes.map { [$0.time.text, $0.key, $0.value, $0.formerValue, $0.command, $0.author] }
        let names: [String] = ["time", "key", "value", "former_value", "command", "by"]
        terminal.result(
            rows.isEmpty
                ? ["No change is on record."]
                : StatusScreen.table(
                    ["TIME", "KEY", "VALUE", "FORMER", "COMMAND", "BY"],
                    rows.map { $0.map(Self.clipped) }
                ),
            json: .object([
                (
                    "changes",
                    .list(
                        rows.map {
                            .object(
                                zip(names, $0).map { ($0, $0.hasSuffix("value") ? JSON(inferredFrom: $1) : .text($1)) }
                            )
                        }
                    )
                )
            ])
        )
    }

    /// Prints the cluster's value, else the one that all nodes have, else that of each node. Only a value goes to
    /// standard output, for scripts.
    package func show(_ key: String) {
        let found: [Row] = rows(of: key, in: session.reports)
        let clusterValue: String? = newest.first { $0.key == key }?.clusterValue
        let isCommon: Bool = Set(found.map(\.setting.value)).count == 1
        let isUnset: Bool = clusterValue == nil && isCommon && found.first?.setting.value == nil
        let variable: String? = isUnset ? variable(of: key) : nil
        let isApplied: Bool = newest.first { $0.key == key }?.state == .applied
        let adjusted: String? = isApplied ? clusterValue.flatMap { adjustedValue(of: key, from: $0) } : nil
        let value: String? = adjusted ?? clusterValue ?? (isCommon ? found.first?.setting.value : nil) ?? variable
        let origin: String =
            clusterValue == nil
            ? found.first?.setting.origin ?? ""
            : (newest.first { $0.key == key }?.isFromSetGlobal == true ? SettingOrigin.setGlobal : .cluster).rawValue
        let unset: [String] = isCommon ? ["No node sets \(key), so MariaDB's default applies."] : table(found)
        terminal.result(
            value.map { [$0] } ?? unset,
            json: .object([
                ("key", .text(key)), ("value", JSON(inferredFrom: value)),
                ("cluster_value", JSON(inferredFrom: clusterValue)), ("origin", .text(value == nil ? nil : origin)),
                ("nodes", .list(found.map(json))),
            ])
        )
        guard value != nil else { return }
        terminal.note(
            variable != nil
                ? "No option sets it. This is the value in the master's database."
                : Self.place(origin).map { "It comes from \($0)." } ?? "It is the built-in default."
        )
        if adjusted != nil {
            terminal.warn(
                "it was set to \(clusterValue ?? ""), which the server has adjusted, or another variable has changed"
            )
        }
        for (node, setting) in found where setting.state != .applied {
            terminal.warn("node \(node) runs with \(setting.value ?? "the default"): \(remark(setting))")
        }
    }

    private func variable(of key: String) -> String? {
        ClusterKeys.option(in: key).flatMap { try? client.send(.config(.variable(name: $0)), to: newestNode)[$0] }
    }

    /// Returns the database's value if it is another number or another name. A list or a switch has too many spellings
    /// for a comparison.
    private func adjustedValue(of key: String, from wanted: String) -> String? {
        guard let actual = variable(of: key) else { return nil }
        let numbers: [Double] = [wanted, actual].compactMap { DatabaseOption(name: key, value: $0).number }
        if numbers.count == 2 { return abs(numbers[0] - numbers[1]) > 1e-6 ? actual : nil }
        let isName: Bool = key.hasSuffix(".character_set_server") || key.hasSuffix(".collation_server")
        return isName && wanted.lowercased() != actual ? actual : nil
    }

    /// A long value would widen every row of a table.
    private static func clipped(_ value: String?) -> String? { value.map { $0.count > 100 ? $0.prefix(99) + "…" : $0 } }

    /// Returns the exit code.
    package func diff() -> Int32 {
        let keys: Set<String> = Set(session.reports.values.flatMap { $0.settings.map(\.key) })
        let found: [Row] = keys.sorted().flatMap { key -> [Row] in
            let all: [Row] = rows(of: key, in: session.reports)
            let isShared: Bool =
                ClusterKeys.isSettable(key) || NodeSettings.sharedKeys.contains(key) && !ClusterKeys.isFile(key)
            let differs: Bool = isShared && Set(all.map { [$0.setting.value, $0.setting.clusterValue] }).count > 1
            return differs ? all : all.filter { $0.setting.state != .applied }
        }
        let refused: [(Int, String)] = session.reports.sorted { $0.key < $1.key }.compactMap { id, report in
            report.reloadError.map { (id, $0) }
        }
        let unasked: [Int] = session.cluster.members.map(\.id).filter { session.reports[$0] == nil }
        let notes: [String] =
            refused.flatMap {
                ["The last reload of node \($0) was refused:"] + $1.split(separator: "\n").map { "  " + $0 }
            }
            + (unasked.isEmpty ? [] : ["The configuration of \(nodeList(unasked)) could not be read."])
        let isEqual: Bool = found.isEmpty && notes.isEmpty
        terminal.result(
            isEqual
                ? ["All nodes run with the same configuration."]
                : Array([found.isEmpty ? [] : table(found), notes].filter { !$0.isEmpty }.joined(separator: [""])),
            json: .object([
                ("differences", .list(found.map(json))), ("unanswered", .list(unasked.map { .number($0) })),
                ("refused_reloads", .list(refused.map { .object([("node", .number($0)), ("error", .text($1))]) })),
            ])
        )
        return isEqual ? 0 : 1
    }

    private func table(_ rows: [Row]) -> [String] {
        StatusScreen.table(
            ["KEY", "CLUSTER", "NODE", "VALUE", "REMARK"],
            rows.map { [$1.key, $1.clusterValue, "\($0)", $1.value, remark($1)] }
        )
    }

    private func remark(_ setting: ConfigReport.Setting) -> String {
        switch setting.state {
        case .applied: Self.place(setting.origin).map { "from \($0)" } ?? "the built-in default"
        case .pending: "a restart is pending, which gives it \(setting.nextValue ?? "the default")"
        case .overridden: "\(Self.place(setting.origin) ?? setting.origin) overrides the cluster"
        case .refused: "it cannot use the cluster's value: \(setting.reason ?? "-")"
        case .failed: "it did not start with the cluster's value: \(setting.reason ?? "-")"
        }
    }

    static func place(_ origin: String) -> String? {
        switch SettingOrigin(rawValue: origin) {
        case .builtIn, nil: nil
        case .defaults: "the defaults in its file"
        case .cluster: "the cluster"
        case .file: "its own file"
        case .environment: "its environment"
        case .flag: "its command line"
        case .setGlobal: "SET GLOBAL"
        }
    }

    private func json(_ row: Row) -> JSON {
        .object([
            ("key", .text(row.setting.key)), ("node", .number(row.node)),
            ("value", JSON(inferredFrom: row.setting.value)), ("next_value", JSON(inferredFrom: row.setting.nextValue)),
            ("cluster_value", JSON(inferredFrom: row.setting.clusterValue)), ("origin", .text(row.setting.origin)),
            ("state", .text(row.setting.state.rawValue)), ("reason", .text(row.setting.reason)),
        ])
    }

    // MARK: Changing

    /// - Parameter changes: nil removes the cluster's value.
    package func change(_ changes: [String: String?], isForced: Bool) throws(CommandFailure) {
        let reports: [Int: ConfigReport] = try session.apply(ConfigChange(changes, isForced: isForced))
        let absent: [Int] = session.cluster.members.map(\.id).filter { reports[$0] == nil }
        var lines: [String] = []
        var pending: Set<Int> = []
        var all: [Row] = []
        for (key, value) in changes.sorted(by: { $0.key < $1.key }) {
            let found: [Row] = rows(of: key, in: reports)
            all += found
            if value == nil, session.reports.values.allSatisfy({ $0[key]?.clusterValue == nil }) {
                lines.append("The cluster had no value for \(key), so nothing has changed.")
                continue
            }
            lines.append(
                value.map { "The cluster's \(key) is \($0.isEmpty ? "empty" : $0)." }
                    ?? "The cluster has no value for \(key)."
            )
            let applied: [Int] = found.filter { $0.setting.state == .applied && !$0.setting.isFromSetGlobal }.map(
                \.node
            )
            if isForced, applied.contains(newestNode), let actual = value.flatMap({ adjustedValue(of: key, from: $0) })
            {
                lines.append("The server has adjusted it to \(actual).")
            }
            if !applied.isEmpty { lines.append("That is in effect on \(nodeList(applied)).") }
            for (node, setting) in found where setting.isFromSetGlobal {
                lines.append(
                    """
                    Node \(node) still has \(setting.value ?? "-") from SET GLOBAL, until the master's commit of this \
                    change reaches it.
                    """
                )
            }
            for (node, setting) in found where value == nil && setting.state == .applied && !setting.isFromSetGlobal {
                guard let place = Self.place(setting.origin), let own = setting.value else { continue }
                lines.append("Node \(node) has \(own) from \(place).")
            }
            for (node, setting) in found where setting.state != .applied {
                if setting.state == .pending {
                    pending.insert(node)
                } else {
                    lines.append("Node \(node) keeps \(setting.value ?? "the default"), because \(remark(setting)).")
                }
            }
        }
        if !pending.isEmpty {
            lines.append("A restart is needed on \(nodeList(Array(pending))); run ddbnode restart --rolling.")
        }
        lines += changes.keys.sorted().compactMap { Self.cautions[$0] }
        if !absent.isEmpty {
            lines.append("The change reaches \(nodeList(absent)) at the next contact with the master.")
        }
        let voters: Int = session.cluster.members.count { $0.votes && !$0.isWitness && $0.state != nil }
        if case .slaves(let count)? = (changes["replication.acks"] ?? nil).flatMap({ CommitAcks(word: $0) }),
            count >= voters
        {
            terminal.warn(
                "writes stop until \(count) slaves that vote are back; lower replication.acks to let them continue"
            )
        }
        if let site = changes[ClusterKeys.preferredSite] ?? nil, !session.cluster.siteNames.contains(site) {
            terminal.warn(
                "no node is in site \(site); the sites are \(session.cluster.siteNames.joined(separator: ", "))"
            )
        }
        let hasChanged: Bool = all.contains { node, setting in
            let former: ConfigReport.Setting? = session.reports[node]?[setting.key]
            return former?.clusterValue != setting.clusterValue || former?.value != setting.value
        }
        let hasRemoved: Bool = changes.contains { key, value in
            value == nil && session.reports.values.contains { $0[key]?.clusterValue != nil }
        }
        terminal.result(
            lines,
            json: .object([
                ("nodes", .list(all.map(json))), ("need_restart", .list(pending.sorted().map { .number($0) })),
                ("unanswered", .list(absent.map { .number($0) })), ("changed", .boolean(hasChanged || hasRemoved)),
            ])
        )
    }
}
