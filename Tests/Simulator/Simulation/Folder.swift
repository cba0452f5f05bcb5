import ClusterModel
import Consensus

/// What a node keeps on disk about itself, beside its log and its database.
struct Folder {
    /// Made once with the folder.
    let uuid: String
    let isWitness: Bool
    /// Nil until a master gave one.
    var id: NodeID?
    var list = MemberList.unknown
    var hardState = HardState.initial
    var configuration: ClusterConfiguration = ClusterConfiguration()
    /// It leads, or led last: its database may hold what no other node has.
    var wrote = false
    /// The end of its log when it was last master, until its database has kept or rolled back those writes.
    var inDoubtWritesEnd: Position?
    /// Others may have had what its database wrote before its disk had it.
    var sentAhead = false
    /// The machine went down since.
    var mayLackWhatItSent = false
    /// Its list ended elections, and others may elect still by the one before.
    var othersMayElect = false
    /// The last entry that its journal ever had durably.
    var acknowledged = Position.start
    /// It gave way after a split, and has not caught up since.
    var hasYielded: Bool = false
    /// The forced promotion whose side it has left.
    var undone: WriterID?
    /// On the forced side, no client has written up to here.
    var unwrittenThrough: Position?
    /// Its health reports that acknowledged writes were cut off.
    var hasCutOffWrites: Bool = false
    /// A witness's: for whom it may vote.
    var inSync: InSyncRecord?

    var identity: NodeIdentity { NodeIdentity(id: id, uuid: uuid, isWitness: isWitness) }
}

extension SimulatedNode {
    /// Changes what is on disk; nothing follows that does not wait for it. False: the node died before, and nothing may
    /// be done that relies on it.
    func store(_ change: (inout Folder) -> Void) -> Bool {
        guard !isDying else { return false }
        if cluster.chance(cluster.weather.diesStoringPercent) {
            isDying = true
            cluster.put(.crash(node: place, life: life), inUs: 0)
            // The old one or the new one, never a part.
            guard cluster.chance(50) else { return false }
        }
        change(&folder)
        return true
    }

    func store(_ list: MemberList) -> Bool {
        if cluster.breaks(.listNotSynced), unsyncedSince == nil { unsyncedSince = folder.list }
        guard store({ $0.list = list }) else { return false }
        cluster.check(list, of: self)
        return true
    }

    /// Another node's list, if it is newer.
    func offered(_ list: MemberList, isFromMaster: Bool = false) {
        // One that was not let in yet has none; a node that leads knows best, unless the list is that of a later
        // leader.
        guard folder.id != nil, side.mayInstall(list, isFromMaster: isFromMaster) else { return }
        if leading != nil { return perform(election.observeEpoch(list.memberSet.stamp.epoch, nowMs: nowMs)) }
        guard list.memberSet.stamp > memberSet.stamp || isFromMaster && list.split?.id != folder.list.split?.id else {
            return
        }
        switch list.validationError(for: folder.identity) {
        case nil:
            if folder.hasYielded, memberSet.member(id)?.kind == .learner, list.memberSet.member(id)?.kind == .voter {
                guard store({ $0.hasYielded = false }) else { return }
            }
            // Now it is known where the leader is.
            if store(list), following.leader == nil, let leader = election.leader, leader != id { follow(leader) }
        // It is older than this node is a member.
        case .ownMissing: break
        case let fault?: cluster.checker.report("\(name) is offered a list that can't be: \(fault)")
        }
    }

    // MARK: A log that became shorter

    var standingEnd: LogEnd { LogEnd(log.end) }
    var isShort: Bool { standingEnd < LogEnd(folder.acknowledged) }

    /// Whether it has the first `count` entries of that log on disk. What its disk lost again, and its votes go by
    /// still, counts as there.
    func holds(_ other: EntryLog, to count: Int) -> Bool {
        if isShort, LogEnd(other.position(count)) <= LogEnd(folder.acknowledged) { return true }
        return count == 0 || log.durable >= count && log.entries[count - 1] == other.entries[count - 1]
    }

    /// The journal has this durably, before anybody hears of it. A mark that is beyond stays.
    func noteDurable() {
        let durable = log.position(log.durable)
        if LogEnd(folder.acknowledged) <= LogEnd(durable) { folder.acknowledged = durable }
    }

    /// A disk loses what it had confirmed: of the journal, what the database has not applied.
    func loseTail() {
        guard cluster.options.scenario == .membership, !folder.isWitness, !folder.wrote, database.applied < log.durable,
            cluster.mayLose(self)
        else { return }
        log.cut(to: cluster.random.number(in: database.applied..<log.durable))
        tell("its disk lost what it had: the log ends at \(log.end), acknowledged was \(folder.acknowledged)")
        cluster.outcome.losses += 1
    }
}

extension SimulatedCluster {
    /// Whether what this node has may be taken from it: with the last copy of something that counted no rules help.
    ///
    /// Another node that votes, and lost nothing itself, must have all that this one and any other that lost something
    /// ever acknowledged.
    func mayLose(_ node: SimulatedNode) -> Bool {
        let promised = nodes.filter { $0 === node || $0.isShort }.map { LogEnd($0.folder.acknowledged) }.max() ?? .start
        return voters.contains { $0 !== node && !$0.isShort && promised <= LogEnd($0.log.position($0.log.durable)) }
    }

    /// The nodes that vote and hold the log, by the newest list there is.
    private var voters: [SimulatedNode] {
        let newest = nodes.map(\.memberSet).max { $0.stamp < $1.stamp } ?? .unknown
        return newest.dataVoters.compactMap { newest.member($0).flatMap(node) }
    }
}
