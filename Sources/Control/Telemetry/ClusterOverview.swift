package import ClusterModel
package import JSONCoding

/// The result of `.cluster`. Its rows have a node, a name and a value, and the node is NULL for the cluster as a whole.
package struct ClusterOverview: Equatable, Sendable {
    package struct Member: Equatable, Sendable {
        package let id: Int
        package var address: String
        /// Nil if the node does not answer.
        package var state: MemberState?
        package var isMaster: Bool = false, isWitness: Bool = false, votes: Bool = false, isServing: Bool = false
        /// Whether the master hears the node on the link that the node has opened.
        package var isLinked: Bool = false
        package var masterPortAddress: String = ""
        /// It is empty if the node that answered has a release without sites.
        package var site: String = ""
        /// Whether the node is meant to have no vote.
        package var isNonVoter: Bool = false
        /// It is empty if this node does not answer, or if it or the node that answered has a release before 0.4.0.
        package var features: [Feature] = []
        package var serviceName: String?
        /// A phrase that follows "node N".
        package var problem: String?
        package var applied: Position?
        package var lagMs: Int?, clientCount: Int?, diskFreeBytes: Int?, diskSizeBytes: Int?, startedAtUnixMs: Int?
        /// These are empty if they are unknown.
        package var version: String = "", databaseVersion: String = "", mysqlAddress: String = "", health: String = "",
            progress: String = ""

        package init(id: Int, address: String) {
            self.id = id
            self.address = address
        }

        package var series: ServerSeries? { ServerSeries(version: databaseVersion) }

        package var role: String { isWitness ? "witness" : state == nil ? "unknown" : isMaster ? "master" : "slave" }

        /// The node's own `health`, unless that says that all is well, which may be untrue of the cluster.
        package var ownProblems: String { health.hasPrefix("All is well") ? "" : health }

        /// Whether the node does its share of the work: it serves as master, votes as witness, or replicates with
        /// little lag.
        package var isWorking: Bool {
            state?.isWorking == true && isServing && (isMaster || isWitness || lagMs.map { $0 <= 5000 } == true)
        }

        fileprivate var fields: [(String, JSON)] {
            func text(_ value: String) -> JSON { .text(value.isEmpty ? nil : value) }
            return [
                ("address", .text(address)), ("role", .text(role)),
                ("state", .text(state?.description ?? "unreachable")), ("votes", .boolean(votes)),
                ("serving", .boolean(isServing)), ("problem", .text(problem)), ("applied", .text(applied?.description)),
                ("lag_ms", .number(lagMs)), ("clients", .number(clientCount)),
                ("disk_free_bytes", .number(diskFreeBytes)), ("disk_size_bytes", .number(diskSizeBytes)),
                ("started_at_ms", .number(startedAtUnixMs)), ("version", text(version)),
                ("database_version", text(databaseVersion)), ("mysql", text(mysqlAddress)), ("health", text(health)),
                ("progress", text(progress)), ("linked", .boolean(isLinked)), ("master_port", text(masterPortAddress)),
                ("site", text(site)), ("non_voter", .boolean(isNonVoter)),
                ("features", text(features.map(\.rawValue).joined(separator: " "))), ("service", .text(serviceName)),
            ]
        }

        fileprivate init(id: Int, _ values: [String: String]) {
            func number(_ name: String) -> Int? { values[name].flatMap { Int($0) } }
            self.init(id: id, address: values["address"] ?? "-")
            state = values["state"].flatMap { $0 == "unreachable" ? nil : MemberState(name: $0) }
            isMaster = values["role"] == "master"
            isWitness = values["role"] == "witness"
            votes = values["votes"] == "true"
            isServing = values["serving"] == "true"
            problem = values["problem"]
            applied = values["applied"].flatMap { GTID($0) }.map { Position($0) }
            lagMs = number("lag_ms")
            clientCount = number("clients")
            diskFreeBytes = number("disk_free_bytes")
            diskSizeBytes = number("disk_size_bytes")
            startedAtUnixMs = number("started_at_ms")
            version = values["version"] ?? ""
            databaseVersion = values["database_version"] ?? ""
            mysqlAddress = values["mysql"] ?? ""
            health = values["health"] ?? ""
            progress = values["progress"] ?? ""
            isLinked = values["linked"] == "true"
            masterPortAddress = values["master_port"] ?? ""
            site = values["site"] ?? ""
            serviceName = values["service"]
            isNonVoter = values["non_voter"] == "true"
            features = (values["features"] ?? "").split(separator: " ").map { Feature(rawValue: String($0)) }
        }
    }

    package let name: String
    /// The ID of the node that answered.
    package let reportedBy: Int
    package var members: [Member]
    package var level: ClusterSummary.HealthLevel = .critical
    package var verdict: String = ""
    package var failuresTolerated: Int?
    package var isFailoverPaused: Bool = false
    package var gateways: [GatewayStatus] = []
    package var hasAutomaticFailover: Bool = false
    package var requiredCopies: Int?
    /// Whether the node that answered has reason to believe that only a forced promotion can restore writes.
    package var isMajorityLost: Bool = false
    /// The member list's `replication.acks`. It is nil if the master or the node that answered has a release before
    /// 0.4.0.
    package var acks: CommitAcks?
    package var preferredSite: String?
    package var settingsNotes: [SettingsNote] = []

    package init(name: String, reportedBy: Int, members: [Member]) {
        self.name = name
        self.reportedBy = reportedBy
        self.members = members
    }

    package var master: Member? { members.first(where: \.isMaster) }
    /// The addresses of the gateways, as the master sees them. A gateway on its own machine counts as `localhost`.
    package var remoteGatewayAddresses: [String] { Set(gateways.map(\.address)).subtracting(["local"]).sorted() }

    /// Whether the node that answered has no part in the cluster, so that the others' silence means nothing.
    package var isReportedByOutsider: Bool { [.removed, .copy].contains(member(reportedBy)?.state) }

    /// The node's service shows that even while the gateway is down.
    package func hasGateway(onMachineOf node: Member) -> Bool {
        let host: String = NodeAddress(node.address)?.host ?? ""
        return node.serviceName == "ddbnode-node"
            || gateways.contains { $0.address == host || $0.name == host || host.hasPrefix($0.name + ".") }
    }

    package func member(_ id: Int) -> Member? { members.first { $0.id == id } }

    /// Returns the members with this address, else those with this host, else those whose host name begins with this
    /// label.
    ///
    /// A replaced node shares its address with its successor, which is the one that counts.
    package func memberIDs(named name: String) -> [Int] {
        if let member = members.last(where: { $0.address == name }) { return [member.id] }
        let hosts: [(id: Int, address: NodeAddress)] = members.compactMap { member in
            NodeAddress(member.address).map { (member.id, $0) }
        }
        let exact: [Int] = hosts.filter { $0.address.host.lowercased() == name.lowercased() }.map(\.id)
        return exact.isEmpty
            ? hosts.filter { !$0.address.isNumeric && $0.address.host.lowercased().hasPrefix(name.lowercased() + ".") }
                .map(\.id) : exact
    }

    private static let healthNames: [ClusterSummary.HealthLevel: String] = [
        .well: "healthy", .warning: "degraded", .critical: "unavailable",
    ]
    package var healthName: String { Self.healthNames[level] ?? "" }

    private var fields: [(String, JSON)] {
        [
            ("cluster", .text(name)), ("health", .text(healthName)), ("verdict", .text(verdict)),
            ("master", .number(master?.id)), ("failures_tolerated", .number(failuresTolerated)),
            ("failover_paused", .boolean(isFailoverPaused)), ("reported_by", .number(reportedBy)),
            ("automatic_failover", .boolean(hasAutomaticFailover)), ("required_copies", .number(requiredCopies)),
            ("preferred_site", .text(preferredSite)), ("acks", .text(acks?.word)),
            ("majority_lost", .boolean(isMajorityLost)),
        ]
    }

    package var json: JSON {
        .object(
            fields + [
                ("nodes", .list(members.map { .object([("id", .number($0.id))] + $0.fields) })),
                ("gateways", .list(gateways.map { $0.json(isForOperator: true) })),
            ] + adviceFields
        )
    }

    /// Remarks for an operator that do not affect the cluster's health.
    package var notes: [String] {
        settingsNotes.map { $0.message + " " + $0.advice }
            + [preferenceNote, lostSiteNote, seriesNote].compactMap(\.self)
    }

    private var seriesNote: String? {
        let series: [String] = Set(members.compactMap(\.series)).sorted().map(\.description)
        return series.count > 1
            ? "The nodes run MariaDB \(series.joined(separator: " and ")). ddbnode upgrade shows the next step." : nil
    }

    var adviceFields: [(String, JSON)] {
        [("notes", .list(notes.map { .text($0) })), ("sites", .list(siteLosses.map(\.json)))]
    }

    package var rows: [[String?]] {
        fields.map { [nil, $0, $1.scalarText] }
            + members.flatMap { member in member.fields.map { ["\(member.id)", $0, $1.scalarText] } }
            + gatewayRows + settingsNotes.map { [nil, $0.kind.rawValue, $0.message] }
    }

    /// The value has a gateway's fields, separated by spaces.
    private var gatewayRows: [[String?]] {
        gateways.map { [nil, "gateway", $0.row.map { $0 ?? "" }.joined(separator: " ")] }
    }

    /// One of `rows`.
    private struct Entry {
        /// Nil for a value of the whole cluster.
        let node: Int?
        let name: String
        let value: String?

        init?(_ row: inout RowReader) {
            guard row.fieldCount == 3 else { return nil }
            node = row.number()
            name = row.text()
            value = row.optionalText()
        }
    }

    /// Returns nil if the rows are not an overview. Unknown names are ignored.
    package init?(rows: [[String?]]) {
        var values: [Int?: [String: String]] = [:]
        let entries: [Entry] = rows.decode(Entry.init)
        for entry in entries { values[entry.node, default: [:]][entry.name] = entry.value }
        guard let own = values[nil], let name = own["cluster"], let id = own["reported_by"].flatMap({ Int($0) }) else {
            return nil
        }
        self.init(
            name: name,
            reportedBy: id,
            members: values.keys.compactMap(\.self).sorted().map { Member(id: $0, values[$0] ?? [:]) }
        )
        level = Self.healthNames.first { $0.value == own["health"] }?.key ?? .critical
        verdict = own["verdict"] ?? ""
        failuresTolerated = own["failures_tolerated"].flatMap { Int($0) }
        isFailoverPaused = own["failover_paused"] == "true"
        hasAutomaticFailover = own["automatic_failover"] == "true"
        requiredCopies = own["required_copies"].flatMap { Int($0) }
        isMajorityLost = own["majority_lost"] == "true"
        acks = own["acks"].flatMap { CommitAcks(word: $0) }
        preferredSite = own["preferred_site"]
        settingsNotes = entries.compactMap { entry in
            SettingsNote.Kind(rawValue: entry.name).map { SettingsNote(kind: $0, message: entry.value ?? "") }
        }
        for entry in entries where entry.name == "gateway" {
            let fields: [String?] = (entry.value ?? "").split(separator: " ", omittingEmptySubsequences: false).map {
                String($0)
            }
            if let gateway = GatewayStatus(row: fields) { gateways.append(gateway) }
        }
    }
}
