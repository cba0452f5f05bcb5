import ClusterModel
import Consensus
import Replication
import SlaveMachine

/// A slave's snapshots: it does what `SnapshotMachine` decides.
final class SimulatedSnapshot {
    /// The machine waits for seconds and minutes, and a run lasts only seconds. So its clock runs this much faster.
    static let speed: Int = 50

    private(set) var machine: SnapshotMachine = SnapshotMachine()
    private unowned let node: SimulatedNode
    /// It grows whenever a fetch is cancelled.
    private var fetchNumber: Int = 0
    private var fetched: [Entry] = []
    /// The number of entries that the journal had purged when the snapshot began. An older snapshot would leave a gap.
    private var neededCount: Int = 0

    init(_ node: SimulatedNode) { self.node = node }

    private var cluster: SimulatedCluster { node.cluster }
    private var nowMs: Int { node.nowMs * Self.speed }

    private var view: SnapshotView {
        var view: SnapshotView = SnapshotView(own: node.id, nowMs: nowMs)
        view.nodes = node.following.nodes
        view.isLogEndKnown = true
        view.logEnd = node.log.end
        view.acknowledged = node.folder.acknowledged
        view.hasTurn =
            node.following.leader != nil && node.following.receiver?.masterProfile?.rebuildTurn == .node(node.id)
        return view
    }

    // MARK: Events

    func tick() { if machine.isInProgress { perform(machine.tick(view)) } }
    func databaseDiverged(_ reason: String) { machine.databaseDiverged(reason) }
    func beginForcedSnapshot() { perform(machine.beginForcedSnapshot(nowMs: nowMs)) }
    func restoreBegan(at position: Position) { perform(machine.restoreBegan(at: position)) }
    func restoreCompleted() { perform(machine.restoreCompleted()) }
    func stop() { perform(machine.stop()) }

    /// - Parameter gone: the reason why the master cannot send the next entries, if it cannot.
    func beginIfNeeded(masterAt master: Position, gone: String?) {
        let inputs: SnapshotPolicy.Inputs = SnapshotPolicy.Inputs(
            written: node.log.end,
            applied: node.database.position,
            master: master,
            gone: gone
        )
        perform(machine.beginIfNeeded(inputs, by: SnapshotPolicy(replaysMax: cluster.weather.replaysMax), nowMs: nowMs))
    }

    /// An operator asks for a new database.
    func rebuild() {
        guard node.database.machine.isReconciled, !machine.isInProgress, !node.following.nodes.isEmpty else { return }
        let floor: Position = cluster.breaks(.snapshotWithoutFloor) ? .start : node.database.position
        machine.skipQueue()
        perform(
            machine.begin(SnapshotMachine.Rebuild(floor: floor, after: nil), reason: "an operator asks", nowMs: nowMs)
        )
    }

    /// Returns whether the database gets its former files back.
    func restoreFailed() -> Bool {
        let actions: [SnapshotMachine.Action] = machine.restoreFailed("it does not start")
        perform(actions)
        return !actions.isEmpty
    }

    // MARK: Actions

    private func perform(_ actions: [SnapshotMachine.Action]) { for action in actions { perform(action) } }

    private func perform(_ action: SnapshotMachine.Action) {
        switch action {
        case .checkContents:
            neededCount = machine.hasDiverged ? 0 : node.log.purgedCount
            perform(machine.checked(.succeeded, view))
        case .suspendLink: node.suspendLink(true)
        case .resumeLink: node.suspendLink(false)
        case .fetch(let donor, let floor): fetch(from: donor, floor: floor)
        case .cancelFetch: fetchNumber += 1
        // The node's clock may be slow.
        case .tick(let delayMs): node.after(us: 2000 + delayMs * 1300 / Self.speed) { [self] in tick() }
        case .install(_, _, let replacesDivergedData):
            if fetched.count < neededCount, !replacesDivergedData {
                cluster.checker.report("\(node.name) installs a snapshot that ends before its journal begins")
            }
            guard node.store({ $0.inDoubtWritesEnd = nil }) else { return }
            node.database.restart(on: fetched)
        case .restoreFormerFiles(let reason):
            node.database.restart(on: nil)
            perform(machine.giveUp(reason, nowMs: nowMs))
        case .storeStop: break
        case .divergedDataReplaced: node.database.divergedDataReplaced()
        case .rebuildEnded: break
        case .report(let report):
            node.tell("snapshot: \(report)")
            if case .attemptFailed = report { cluster.outcome.interruptedSnapshots += 1 }
        }
    }

    /// The donor is copied at the start, and the transfer fails if either end or the network does.
    private func fetch(from status: NodeStatus, floor: Position) {
        let donor: SimulatedNode? = cluster.node(at: status.address)
        let minds: Bool = !cluster.breaks(.snapshotAcrossSplit)
        let copy: [Entry]? = minds && donor?.side.excludes(node.id) == true ? nil : donor?.contentsToDonate
        let life: Int? = donor?.life
        node.after(us: cluster.random.number(in: cluster.weather.snapshotUs)) { [self, fetchNumber] in
            guard self.fetchNumber == fetchNumber else { return }
            guard let donor, let copy else { return fetchEnded(.failed("it cannot donate now")) }
            let isInterrupted: Bool =
                donor.life != life || cluster.isCut(donor.place, node.place)
                || cluster.chance(cluster.weather.snapshotFailsPercent)
            guard !isInterrupted else { return fetchEnded(.failed("the transfer broke off")) }
            guard copy.end.sequence >= floor.sequence else { return fetchEnded(.failed("its copy is too old")) }
            if minds, node.side.excludes(status.id) { return fetchEnded(.failed("it is on the other side")) }
            fetched = copy
            fetchEnded(.ready(copy.end, .physical))
        }
    }

    private func fetchEnded(_ outcome: SnapshotMachine.FetchOutcome) { perform(machine.fetchEnded(outcome, view)) }
}

extension SimulatedNode {
    /// Whether this node has the best log, and a quorum would need a voter that waits for a snapshot. The node donates
    /// none before it has a quorum, so the cluster needs an operator.
    var waitsBehindGap: Bool {
        let (voters, copies) = counted
        let running: [SimulatedNode] = voters.compactMap(memberSet.member).compactMap(cluster.node).filter(\.isUp)
        guard isUp, !isServing, running.allSatisfy({ $0.standingEnd <= standingEnd }) else { return false }
        let behindGapCount: Int = running.count { $0.log.count < log.purgedCount || $0.hasGivenUpLog }
        return behindGapCount > 0 && running.count - behindGapCount < copies
    }

    /// A diverged slave still acknowledges for a node that takes over, but cannot succeed one with manual failover.
    private var hasGivenUpLog: Bool {
        let helpsTakeover: Bool = snapshot.machine.hasDiverged && cluster.options.scenario != .manual
        return !helpsTakeover && !snapshot.machine.hasConsistentLog(isLogEndKnown: true)
    }

    /// It is nil if the node cannot donate a snapshot now.
    fileprivate var contentsToDonate: [Entry]? {
        let isFit: Bool = leading?.isServing ?? (database.machine.isReconciled && !snapshot.machine.isInProgress)
        return isUp && isFit && database.applied > 0 ? Array(log.entries[..<database.applied]) : nil
    }
}
