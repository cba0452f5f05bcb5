package import ClusterModel
package import Telemetry

/// Where an upgrade of MariaDB stands, the steps that need no package, and what the operator does next.
///
///     current ──a slave is upgraded──► mixed ──switchover──► switched ──finish──► finished
///        ▲                               └──────── revert ────────┘                    │
///        └───────────────────────── the last node is upgraded ─────────────────────────┘
package struct UpgradePlan: Equatable, Sendable {
    package enum Request: Sendable { case advance, finish, revert }

    /// `unplanned` is a newer master above an older slave, after a failover.
    package enum Stage: String, Sendable { case current, mixed, unplanned, switched, finished }

    package enum Step: Equatable, Sendable {
        case backUp, verify, choose(ServerSeries), switchover(from: Int, to: Int), finish, forget
        /// A master of another series begins a new history.
        case awaitNewBackup

        package var sentence: String {
            switch self {
            case .backUp: "Take a base backup, and restore it in a drill."
            case .verify: "Compare the data of all nodes."
            case .choose(let series): OperationPlan.Step.chooseSeries(series).sentence
            case .switchover(let from, let to): OperationPlan.Step.switchover(from: from, to: to).sentence
            case .finish: "Give up the way back."
            case .forget: "Keep the master on the older series."
            case .awaitNewBackup: "Wait for a base backup of the new master's series, and for its drill."
            }
        }
    }

    package struct Facts: Sendable {
        package var record: UpgradeRecord = UpgradeRecord()
        /// The series in which each node's data began.
        package var origins: [Int: ServerSeries] = [:]
        /// The series that nodes would run after their next start, where that is another.
        package var installed: [Int: ServerSeries] = [:]
        /// The series that the operator has named.
        package var wanted: ServerSeries?
        package var hasBackups: Bool = true, skipsBackup: Bool = false
        package var now: Moment

        package init(now: Moment) { self.now = now }
    }

    private typealias Refusal = OperationPlan.Refusal
    private typealias Member = ClusterOverview.Member

    /// A backup or a verification is repeated after this time.
    private static let validSeconds: Int = 86_400

    private let cluster: ClusterOverview
    private let record: UpgradeRecord
    private let now: Moment
    private let master: Member
    private let masterSeries: ServerSeries
    private let nodes: [Member]
    /// The series of each node with data. For one that is down, it is that of the last verification.
    package let series: [Int: ServerSeries]
    package private(set) var stage: Stage = .current
    package private(set) var standing: [String] = []
    package private(set) var steps: [Step] = []
    /// The operator's next step, once `steps` is empty. It is empty if nothing is left to do.
    package private(set) var next: [String] = []
    /// Whether a node must be repaired first.
    package private(set) var isBlocked: Bool = false
    /// The series to which the master is still to move, if there is one.
    package private(set) var target: ServerSeries?
    /// Nil unless an older node follows a newer master, and while that node is down or behind.
    package private(set) var isWayBackOpen: Bool?

    package var needsConfirmation: Bool { steps.contains { $0 != .backUp && $0 != .verify } }

    package init(_ request: Request, in cluster: ClusterOverview, _ facts: Facts) throws(OperationPlan.Refusal) {
        guard let master = cluster.master, let masterSeries = master.series else {
            throw Refusal(reason: "the cluster has no master now; see ddbnode status")
        }
        self.cluster = cluster
        self.master = master
        self.masterSeries = masterSeries
        record = facts.record
        now = facts.now
        nodes = cluster.members.filter { !$0.isWitness }
        series = Dictionary(
            uniqueKeysWithValues: nodes.compactMap { node in
                (node.series ?? facts.record.verifiedSeries?[node.id]).map { (node.id, $0) }
            }
        )
        describe(facts)
        switch request {
        case .advance: try planAdvance(facts)
        case .finish: try planFinish()
        case .revert: try planRevert()
        }
        if !facts.hasBackups || facts.skipsBackup {
            steps.removeAll { $0 == .awaitNewBackup || $0 == .backUp && facts.skipsBackup }
        }
        guard steps.contains(.backUp), !facts.hasBackups else { return }
        throw Refusal(
            reason:
                """
                the cluster has no backups, and a node cannot return to an older MariaDB; run ddbnode backup enable, \
                or give --no-backup
                """
        )
    }

    private func presumedSeries(of node: Member) -> ServerSeries { series[node.id] ?? masterSeries }
    private var older: [Member] { nodes.filter { presumedSeries(of: $0) < masterSeries } }
    private var newer: [Member] { nodes.filter { presumedSeries(of: $0) > masterSeries } }
    private var isChosen: Bool { record.chosenSeries == masterSeries }
    /// The older node that could be master again.
    private var fallback: Member? { cluster.best(of: older.filter { $0.votes && $0.isWorking && $0.problem == nil }) }

    private func isRecent(_ time: Moment?) -> Bool {
        time.map { (0..<Self.validSeconds).contains(now.seconds - $0.seconds) } ?? false
    }

    private var checks: [Step] {
        (isRecent(record.backedUpAt) ? [] : [.backUp])
            + (nodes.count == 1 || isRecent(record.verifiedAt) && record.verifiedSeries == series ? [] : [.verify])
    }

    // MARK: The standing

    private mutating func describe(_ facts: Facts) {
        stage =
            isChosen && record.isFinished != true
            ? .switched : !older.isEmpty ? (isChosen ? .finished : .unplanned) : newer.isEmpty ? .current : .mixed
        standing = Set(series.values).sorted().map { found in
            let names: [String] = nodes.filter { series[$0.id] == found }.map {
                "node \($0.id)\($0.isMaster ? " (master)" : "")"
            }
            return "MariaDB \(found): \(names.joined(separator: ", "))"
        }
        standing += nodes.filter { $0.series == nil }.map {
            "Node \($0.id) does not tell its series, which may have changed since the last verification."
        }
        if let time = record.backedUpAt { standing.append("A base backup was restored in a drill at \(time.text).") }
        if let time = record.verifiedAt, record.verifiedSeries == series {
            standing.append("A verification found the nodes equal at \(time.text).")
        }
        if let origin = facts.origins[master.id], let kept = series.values.max()?.changedDefaults(since: origin),
            !kept.isEmpty
        {
            standing.append(
                """
                The data began in MariaDB \(origin). Unless you set them, these variables keep its defaults: \
                \(kept.map(\.variable).joined(separator: ", ")).
                """
            )
        }
        standing += facts.installed.sorted { $0.key < $1.key }.map {
            "Node \($0) has MariaDB \($1) installed, which it runs from its next start on."
        }
        guard stage == .switched || stage == .unplanned else { return }
        isWayBackOpen = fallback != nil ? true : hasWayBackClosed ? false : nil
        standing.append(
            fallback.map { "The way back is open: node \($0.id) follows the newer master." }
                ?? "The way back \(closedReason)."
        )
    }

    /// A node that is down, behind or otherwise unwell can still return.
    private var hasWayBackClosed: Bool { older.filter(\.votes).allSatisfy { $0.state == .applyFailed } }

    private var closedReason: String {
        let voters: [Member] = older.filter(\.votes)
        guard let node = voters.first(where: { $0.state != .applyFailed }) ?? voters.first else {
            return "has closed, because no voter has the older series any more"
        }
        let details: String = node.ownProblems.isEmpty ? "" : " (\(node.ownProblems.dropLast()))"
        let problem: String = "node \(node.id) \(node.problem ?? "is catching up")" + details
        return hasWayBackClosed ? "has closed, because \(problem)" : "is not available while \(problem)"
    }

    private func installation(on node: Member, of series: String) -> [String] {
        let service: String = node.serviceName ?? "ddbnode"
        return [
            """
            On node \(node.id) at \(node.address), run systemctl stop \(service), install \(series), and run systemctl \
            start \(service). Then run ddbnode upgrade again.
            """
        ]
    }

    // MARK: The steps

    private mutating func planAdvance(_ facts: Facts) throws(Refusal) {
        if stage == .switched {
            let back: String = hasWayBackClosed ? "" : " ddbnode upgrade revert returns to the older series."
            return next = ["When the applications work as they should, run ddbnode upgrade finish." + back]
        }
        if stage == .finished, let node = older.first {
            return next = installation(on: node, of: "MariaDB \(masterSeries)")
        }
        if stage == .unplanned, fallback == nil, older.contains(where: { $0.state == .applyFailed }) {
            isBlocked = true
            return next = ["Run ddbnode upgrade finish, and then upgrade the older nodes."]
        }
        if let node = nodes.first(where: { !$0.isWorking }) { return awaitRepair(of: node) }
        switch stage {
        case .current: try planStart(facts)
        case .mixed: try planMixed(facts)
        default:
            if older.count == 1 { steps = [.verify, .choose(masterSeries), .awaitNewBackup] }
            next = [
                """
                Wait until the master has verified the nodes and returned its role to an older one, or run ddbnode \
                upgrade revert.
                """
            ]
        }
    }

    private mutating func awaitRepair(of node: Member) {
        isBlocked = true
        let trouble: String =
            "Node \(node.id) \(node.problem ?? "is catching up")."
            + (node.ownProblems.isEmpty ? "" : " " + node.ownProblems)
        next = [trouble, "Run ddbnode upgrade again when it works."]
    }

    /// An upgrade to an untested series begins only if the operator has named or installed it.
    private mutating func planStart(_ facts: Facts) throws(Refusal) {
        if let wanted = facts.wanted, wanted < masterSeries {
            throw Refusal(reason: "the cluster runs MariaDB \(masterSeries), and cannot return to \(wanted)")
        }
        let chosen: ServerSeries? = facts.wanted ?? facts.installed.values.filter { $0 > masterSeries }.max()
        guard let newest = chosen ?? ServerSeries.tested.last, masterSeries < newest else {
            let hasChangedSinceVerification: Bool = record.verifiedSeries != nil && record.verifiedSeries != series
            if hasChangedSinceVerification, nodes.count > 1 { steps = [.verify] }
            guard masterSeries < .latest else { return }
            return standing.append(
                "MariaDB \(ServerSeries.latest) is newer, but untested; ddbnode upgrade --to \(ServerSeries.latest) leads to it."
            )
        }
        aim(at: newest)
        steps = checks
        let name: String = chosen == nil ? "a newer MariaDB, such as \(newest)" : "MariaDB \(newest)"
        next = installation(on: nodes.first { !$0.isMaster } ?? master, of: name)
    }

    private mutating func aim(at series: ServerSeries) {
        target = series
        if !ServerSeries.tested.contains(series) { standing.append("ddbnode is not tested with MariaDB \(series).") }
    }

    private mutating func planMixed(_ facts: Facts) throws(Refusal) {
        func hasOtherOrigin(_ node: Member) -> Bool {
            guard let origin = facts.origins[node.id] else { return false }
            return origin != facts.origins[master.id]
        }
        if let node = nodes.first(where: hasOtherOrigin) {
            throw Refusal(
                reason:
                    """
                    node \(node.id) has other defaults than the master, because an earlier release has upgraded it; \
                    run ddbnode rebuild \(node.id)
                    """
            )
        }
        steps = checks
        guard let wanted = series.values.max() else { return }
        aim(at: wanted)
        if let node = nodes.first(where: { !$0.isMaster && series[$0.id] != wanted }) {
            return next = installation(on: node, of: "MariaDB \(wanted)")
        }
        guard let successor = cluster.best(of: newer.filter(\.votes)) else {
            return next = installation(on: master, of: "MariaDB \(wanted)")
        }
        steps += [.choose(wanted), .switchover(from: master.id, to: successor.id), .awaitNewBackup]
    }

    private mutating func planFinish() throws(Refusal) {
        if stage == .current, let node = nodes.first(where: { $0.series == nil }) { return awaitRepair(of: node) }
        guard stage != .mixed, stage != .unplanned || fallback == nil else {
            throw Refusal(reason: "the upgrade has not reached its switchover; run ddbnode upgrade")
        }
        if stage == .switched { steps = [.finish] }
        if stage == .unplanned { steps = [.choose(masterSeries), .finish] }
        if let node = older.first { next = installation(on: node, of: "MariaDB \(masterSeries)") }
    }

    private mutating func planRevert() throws(Refusal) {
        if stage == .mixed, let node = newer.first {
            return next = [
                """
                The master has MariaDB \(masterSeries), and the newer nodes can follow it until ddbnode upgrade goes \
                on.
                """,
                "To take node \(node.id) back too, install \(masterSeries) there, and run ddbnode rebuild \(node.id).",
            ]
        }
        if stage == .current, let node = nodes.first(where: { $0.series == nil }) { return awaitRepair(of: node) }
        guard stage == .switched || stage == .unplanned else {
            throw Refusal(
                reason: stage == .finished
                    ? "the way back has closed with ddbnode upgrade finish"
                    : "no node has an older MariaDB than the master"
            )
        }
        guard let fallback else { throw Refusal(reason: "the way back \(closedReason)") }
        steps = [.verify, .switchover(from: master.id, to: fallback.id), .forget, .awaitNewBackup]
    }
}
