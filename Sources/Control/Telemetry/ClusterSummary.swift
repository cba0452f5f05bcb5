import ClusterModel
package import Consensus
package import JSONCoding

/// The reports of all reachable nodes, and the cluster health that follows from them.
package struct ClusterSummary: Sendable {
    package enum HealthLevel: String, Sendable { case well, warning, critical }

    /// The phrase follows "node N".
    typealias Condition = (kind: ProblemKind, phrase: String)

    /// Replication lag and an unresponsive database are reported as problems once they exceed these thresholds.
    private static let lagThresholdMs = 750
    private static let silenceThresholdMs = 750

    private let clusterName: String
    let memberSet: MemberSet
    let sites: SiteMap
    let localReport: NodeReport
    private let reports: [NodeReport]

    /// - Parameter others: the reports of the other nodes that responded.
    package init(
        name: String,
        _ memberSet: MemberSet,
        own: NodeReport,
        others: [NodeReport],
        sites: SiteMap = SiteMap()
    ) {
        self.sites = sites
        self.clusterName = name
        self.memberSet = memberSet
        self.localReport = own
        reports = [own] + others
    }

    /// The master's report. A deposed master may still claim the role, so the claim with the highest epoch is used.
    var masterReport: NodeReport? { reports.filter(\.isMaster).max { $0.epoch < $1.epoch } }
    var memberIDs: [Int] { Set(memberSet.members.map { Int($0.id.rawValue) } + [localReport.id]).sorted() }
    func report(_ id: Int) -> NodeReport? { reports.first { $0.id == id } }

    private func isLinked(_ id: Int) -> Bool {
        masterReport?.linkedNodeIDs.split(separator: " ").contains("\(id)") == true
    }

    /// A node can have the list without itself before a master has refused it.
    var isRemoved: Bool {
        localReport.state == .removed
            || memberSet.isKnown && !memberSet.members.contains { $0.id.rawValue == localReport.id }
    }

    /// Whether no node that answers hears a master, and they are too few to elect one. A node that is no member cannot
    /// know that.
    private var isMajorityLost: Bool {
        guard memberSet.isKnown, !isRemoved, localReport.state != .copy else { return false }
        return masterReport == nil && !reports.contains { $0.isInContactWithMaster || $0.state == .takingOver }
            && memberSet.voters.count { report(Int($0.rawValue)) != nil } < memberSet.majoritySize
    }

    package var healthVerdict: (level: HealthLevel, explanation: String) {
        if isRemoved {
            return (.critical, "This node was removed from the cluster, and knows nothing of it: ask another.")
        }
        if localReport.state == .copy {
            return (.critical, "This node is a copy of a member, and knows nothing of the cluster: ask another.")
        }
        let reached = memberSet.voters.count { report(Int($0.rawValue)) != nil }
        guard let masterReport else {
            if let next = reports.first(where: { $0.state == .takingOver }) {
                return (.critical, "Writes wait: node \(next.id) takes over.")
            }
            if reports.contains(where: \.isInContactWithMaster) {
                return (.critical, "The master does not answer this node, but was heard a moment ago.")
            }
            if reached < memberSet.majoritySize {
                return (.critical, "No writes through this node: it is cut off from the others, or they are down.")
            }
            if reports.contains(where: \.isFailoverPaused) {
                return (.critical, "Writes have stopped: there is no master, and failover is paused.")
            }
            return (.critical, "Writes have stopped: there is no master.")
        }
        if masterReport.isImporting {
            return (.warning, "Reads work, but writes are refused during the import; see ddbnode import status.")
        }
        guard masterReport.acceptsWrites else {
            return (.critical, "Writes have stopped: the master, node \(masterReport.id), can't take them.")
        }
        if masterReport.databaseUnresponsiveMs > Self.silenceThresholdMs {
            return (.critical, "Writes wait: the database of the master, node \(masterReport.id), does not answer.")
        }
        if masterReport.problems?.contains(where: \.kind.concernsGateway) == true {
            return (.warning, "The master takes writes, but a gateway is missing, so its application may be down.")
        }
        guard masterReport.hasAutomaticFailover, !reports.contains(where: \.isFailoverPaused) else {
            return (.warning, "Writes work. If the master fails, they stop until an operator acts.")
        }
        guard let count = masterReport.failuresTolerated, count > 0 else {
            return (.warning, "Writes work, but one more failure and writes stop.")
        }
        let explanation = "Any \(count == 1 ? "one node" : "\(count) nodes") may fail, and writes go on."
        return masterReport.hasHealthProblem || memberIDs.contains { problem(of: $0) != nil }
            ? (.warning, "Writes work, but not every node is well. \(explanation)")
            : (.well, "All is well. \(explanation)")
    }

    /// Returns the node's problem as a phrase that follows "node N", or nil if it has none.
    package func problem(of id: Int) -> String? {
        if let condition = condition(of: id) { return condition.phrase }
        if report(id)?.isFailoverPaused == true { return "has failover paused" }
        guard let node = report(id), !node.healthProblems.isEmpty else { return nil }
        return node.problems?.allSatisfy(\.kind.concernsGateway) == true ? "misses a gateway" : "needs attention"
    }

    /// Returns the reason why the node does not do its share of the work, if it does not.
    func condition(of id: Int) -> Condition? {
        guard let node = report(id) else {
            let linked: String = "follows the master, but does not answer node \(localReport.id)"
            return (.nodeUnreachable, isLinked(id) ? linked : "does not answer")
        }
        if node.state == .removed || id == localReport.id && isRemoved {
            return (.nodeDisconnected, "was removed from the cluster")
        }
        if node.state == .copy { return (.nodeDisconnected, "is only a copy") }
        if node.state == .diskStalled { return (.diskFailed, "has a disk that completes no write") }
        if node.state == .takingOver { return (.nodeDisconnected, "takes over as master") }
        if node.state == .takingSnapshot { return (.snapshot, "is being built from a snapshot") }
        if node.databaseUnresponsiveMs > Self.silenceThresholdMs {
            return (.databaseDown, "has a database that does not answer")
        }
        let isDisk: Bool = node.state == .diskFull || node.state == .journalFailed
        if !node.isDatabaseHealthy, !node.isWitness {
            return (isDisk ? .diskFailed : .databaseDown, "has no working database (\(node.state))")
        }
        if !node.isMaster, !node.isInContactWithMaster {
            return (isDisk ? .diskFailed : .nodeDisconnected, "hears no master")
        }
        if !node.state.isWorking {
            return (isDisk ? .diskFailed : .replicationStopped, "is in the state \(node.state)")
        }
        if !node.isServing { return (.databaseDown, "serves no clients") }
        guard !node.isMaster, !node.isWitness else { return nil }
        guard let lagMs = node.lagMs else { return (.lag, "is behind the master since its start") }
        guard lagMs > Self.lagThresholdMs, node.hasPlannedLag != true else { return nil }
        return (.lag, "is \(max(1, lagMs / 1000)) s behind the master")
    }

    package var overview: ClusterOverview {
        let members = memberIDs.map { id in
            let member = memberSet.members.first { $0.id.rawValue == id }
            var node = ClusterOverview.Member(id: id, address: member?.address.description ?? "-")
            node.votes = member.map { $0.kind != .learner } ?? false
            node.problem = problem(of: id)
            node.isWitness = member?.kind == .witness
            node.isLinked = isLinked(id)
            node.site = member.map { sites.site(of: $0.id) } ?? ""
            node.isNonVoter = member.map { $0.kind == .learner && sites.nonVoters.contains($0.id) } ?? false
            guard let report = report(id) else { return node }
            node.state = id == localReport.id && isRemoved ? .removed : report.state
            node.isMaster = id == masterReport?.id
            node.isServing = report.isServing
            node.applied = Position(list: report.appliedPosition)
            node.lagMs = report.lagMs
            node.clientCount = report.clientCount
            node.version = report.version
            node.features = report.features
            node.serviceName = report.serviceName
            node.databaseVersion = report.databaseVersion
            node.mysqlAddress = report.mysqlAddress
            node.masterPortAddress = report.masterPortAddress
            node.diskFreeBytes = report.diskFreeBytes
            node.diskSizeBytes = report.diskSizeBytes
            node.startedAtUnixMs = report.startedAtUnixMs
            node.health = report.healthText
            node.progress = report.progressText
            return node
        }
        var overview = ClusterOverview(name: clusterName, reportedBy: localReport.id, members: members)
        (overview.level, overview.verdict) = healthVerdict
        overview.gateways = masterReport?.gateways ?? []
        overview.failuresTolerated = masterReport?.failuresTolerated
        overview.isFailoverPaused = reports.contains(where: \.isFailoverPaused)

        overview.hasAutomaticFailover = masterReport?.hasAutomaticFailover ?? false
        overview.requiredCopies = masterReport?.requiredCopies
        overview.isMajorityLost = isMajorityLost
        overview.acks = memberSet.policy.acks.last
        overview.preferredSite = sites.preferredSite
        overview.settingsNotes = SettingsSummary.notes(reports)
        return overview
    }

    /// Returns the summary as JSON, with Patroni's field names where they exist.
    /// - Parameter isForOperator: whether to include the nodes' health messages, which may name tables, files and
    ///   errors, and the gateways' addresses and key IDs.
    package func json(isForOperator: Bool) -> JSON {
        let verdict = healthVerdict
        let overview: ClusterOverview = overview
        return .object(
            [
                ("scope", .text(clusterName)), ("told_by", .number(localReport.id)),
                ("level", .text(verdict.level.rawValue)), ("verdict", .text(verdict.explanation)),
                ("failures_tolerated", .number(masterReport?.failuresTolerated)),
                ("pause", .boolean(reports.contains(where: \.isFailoverPaused))),
                (
                    "members",
                    .list(
                        memberIDs.map { .object(memberJSONFields($0, isForOperator) + siteFields(overview.member($0))) }
                    )
                ),
                ("gateways", .list((masterReport?.gateways ?? []).map { $0.json(isForOperator: isForOperator) })),
            ] + overview.adviceFields
                + (isForOperator ? masterReport?.backups.map { [("backups", Self.json($0))] } ?? [] : [])
        )
    }

    private static func json(_ backups: BackupTimes) -> JSON {
        let times: KeyValuePairs<String, Int> = [
            "first_restorable": backups.firstRestorableMs, "last_restorable": backups.lastRestorableMs,
            "last_drill": backups.lastDrillMs,
        ]
        return .object(
            times.map { ($0, .text($1 == 0 ? nil : Moment(seconds: $1 / 1000).text)) } + [
                ("summary", .text(backups.summary))
            ]
        )
    }

    private func siteFields(_ member: ClusterOverview.Member?) -> [(String, JSON)] {
        [("site", .text(member?.site)), ("non_voter", .boolean(member?.isNonVoter ?? false))]
    }

    private func memberJSONFields(_ id: Int, _ isForOperator: Bool) -> [(String, JSON)] {
        let address = memberSet.members.first { $0.id.rawValue == id }?.address.description
        var members: [(String, JSON)] = [
            ("name", .text("\(id)")), ("address", .text(address)), ("problem", .text(problem(of: id))),
        ]
        guard let node = report(id) else {
            return members + [("role", .text("unknown")), ("state", .text("unreachable"))]
        }
        let drivers = NodeAddress(node.mysqlAddress)
        members += [
            ("role", .text(node.isMaster ? "leader" : node.isWitness ? "witness" : "replica")),
            ("state", .text(node.state == .serving ? "running" : "\(node.state)")),
            ("host", .text(drivers?.host)), ("port", .number(drivers.map { Int($0.port) })),
            ("master_port", .text(node.masterPortAddress.isEmpty ? nil : node.masterPortAddress)),
            ("api_url", .text(node.httpURL.isEmpty ? nil : node.httpURL)),
            ("timeline", .number(node.epoch)), ("applied", .text(node.appliedPosition)),
            ("lag", .number(node.lagBytes)), ("lag_ms", .number(node.lagMs)),
            ("sync", .boolean(node.isSynchronous)), ("clients", .number(node.clientCount)),
            ("disk_free_bytes", .number(node.diskFreeBytes)), ("disk_size_bytes", .number(node.diskSizeBytes)),
            ("version", .text(node.version.isEmpty ? nil : node.version)),
            ("database_version", .text(node.databaseVersion.isEmpty ? nil : node.databaseVersion)),
        ]
        return isForOperator
            ? members + [("health", .text(node.healthText)), ("progress", .text(node.progressText))] : members
    }
}
