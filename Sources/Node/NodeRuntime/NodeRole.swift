import ClusterModel
import Consensus
import EventLoop
import MariaDBConnector
import Master
import NodeConfig
import NodeCore
import NodeLogging
import NodeStorage
import PeerTransport
import SessionRuntime
import Slave
import Snapshots
import SystemIO
import TextProtocol

/// How a node comes to its role, and changes it.
extension Node {
    /// What of this node counts in an election; nil while its log is not known.
    var standing: Standing? { standing(isAsked: promotion?.isDeciding ?? false) }

    /// - Parameter isAsked: an operator, or the master for one, wants this node to stand, also where none does by itself.
    func standing(isAsked: Bool) -> Standing? {
        if directory.state.gaveWay, !(promotion?.isForced ?? false) { return nil }
        let configuration = membership.configuration
        switch activeRole {
        case let slave as SlaveRole:
            guard slave.replica.isLogKnown else { return nil }
            // Before journal and database are known to fit, the one may have to begin again.
            let fits = slave.replica.isReconciled || slave.replica.isWaitingForVerdict || slave.replica.databaseFailure != nil
            let candidacy = Candidacy(isWanted: standsUnasked || isAsked, keepsLog: fits && slave.snapshot.keepsLog, isStopping: isStopping)
            return Standing(
                logEnd: LogEnd(slave.replica.logEnd), acknowledged: slave.shortLog.acknowledged, configuration: configuration,
                isElectable: candidacy.isElectable, standsLast: slave.cannotServe)
        case let master as MasterRole: return Standing(logEnd: LogEnd(master.logEnd), configuration: configuration, isElectable: false)
        case let witness as WitnessRole:
            return Standing(logEnd: LogEnd(Position.start), configuration: configuration, isElectable: false, trusted: witness.trusted)
        default: return nil
        }
    }

    /// The end of the journal, while the node's database is a replica of it.
    var journalEnd: Position { ((activeRole as? SlaveRole)?.journal ?? (activeRole as? MasterRole)?.journal)?.written ?? .start }

    /// Whether the log has, for sure, another transaction where that one was.
    func hasTakenBack(_ position: Position) -> Bool {
        switch activeRole {
        case let slave as SlaveRole: slave.journal.history.contradicts(position)
        case let master as MasterRole: master.history?.contradicts(position) ?? false
        default: false
        }
    }

    // MARK: Starting

    /// Begins the role that the node had last, or was told to have.
    func start() {
        if membership.configuration.isKnown { keepListed() } else { foundsCluster = settings.role == .master }
        if isWitness { return becomeWitness() }
        do {
            database = try NodeDatabase(loop, settings, directory, log: log) { [self] in heard($0) }
        } catch {
            failed?("\(error)")
            return
        }
        elections.start()
        guard mayLeadUnelected else {
            if directory.state.wrote, !electsByItself {
                log.warning("this node was master when it ended, but does not lead unasked; see .promote", ["why": whyNotUnasked])
            }
            return becomeSlave()
        }
        // Somebody may have been made master meanwhile.
        askForLaterEpoch { [self] isLater in
            // And the list of members may have come meanwhile.
            if isLater || !mayLeadUnelected { becomeSlave() } else { leadUnelected() }
        }
    }

    private func becomeWitness() {
        elections.start()
        let witness = WitnessRole(self, master: settings.master)
        activeRole = witness
        witness.begin()
        readyWithoutDatabase()
    }

    /// The first master of all; or the master of a cluster that does not choose by itself.
    private var mayLeadUnelected: Bool {
        let state = directory.state
        guard !state.gaveWay else { return false }
        let start = FirstLead(
            isFounder: settings.role == .master, wrote: state.wrote, hardState: state.hardState, mayLackWhatItSent: directory.mayLackWhatItSent,
            othersMayElect: state.othersMayElect, isUnsettled: state.unsettled != nil)
        return start.isAllowed(id, membership.configuration, electionRules)
    }

    private var whyNotUnasked: String {
        if directory.mayLackWhatItSent { return "its machine went down meanwhile, and others may have more from it" }
        if directory.state.othersMayElect { return "nodes that don't know the last list of members may have chosen another master" }
        return "it is no voter, or has heard of a later master"
    }

    private func askForLaterEpoch(_ done: @escaping @LoopActor (Bool) -> Void) {
        let others = membership.configuration.members.filter { $0.id != id }
        guard !others.isEmpty else { return done(false) }
        var left = others.count
        let before = epoch
        for other in others {
            elections.ask(other.id, .standing) { [self] rows in
                if let standing = rows?.lazy.compactMap(PeerStanding.init).first, standing.epoch > before { elections.saw(standing.epoch) }
                left -= 1
                if left == 0 { done(epoch > before) }
            }
        }
    }

    /// The database is down, and during this start of the machine it wrote: its binlog comes to the disk to its end.
    func syncBinlog() {
        guard directory.state.readAhead, !directory.mayLackWhatItSent else { return }
        do {
            try BinlogFiles(directory.path + "/mariadb").syncNewest()
            try directory.keepNothingAhead()
        } catch {
            log.warning("the binlog's end could not be synced", ["error": "\(error)"])
        }
    }

    private func leadUnelected() {
        syncBinlog()
        guard let master = MasterRole(self, epoch: epoch, takingOver: nil) else { return }
        elections.leadUnelected()
        activeRole = master
        master.begin()
        startDatabase(NodeDatabase.ServerStart(role: .master, serverID: serverID))
        if electsByItself { context.neverRestartDatabase() }
    }

    func startDatabase(_ how: NodeDatabase.ServerStart) { database?.start(how) }

    // MARK: Slave

    /// The database runs as a slave's, or not yet; the journal is the node's log.
    private func becomeSlave() {
        Journal.open(
            loop, directory: directory.path + "/journal", segmentBytes: settings.replication.journalSegmentBytes,
            isMarked: directory.state.marksJournal
        ) {
            [self] result in
            do {
                let journal = try result.get()
                journal.tellFindings(log)
                do throws(SystemError) { try directory.keepMarksJournal() } catch {
                    return failed?("the node's state can't be stored: \(error)") ?? ()
                }
                // A journal that is gone is made again, before what waits in the database is judged by it.
                let isLost = directory.state.unsettled != nil && journal.isEmptyAndNew
                guard directory.state.wrote || isLost else { return follow(try Replica(context, journal, snapshots)) }
                takeIn(journal)
            } catch let problem as JournalProblem {
                failed?("the journal can't be opened: \(problem)")
            } catch {
                failed?("the local binlog server can't be opened: \(error)")
            }
        }
    }

    /// What the database wrote as master goes to the journal, before it is started again.
    private func takeIn(_ journal: Journal) {
        journal.importBinlog(from: directory.path + "/mariadb", mayHaveHoles: directory.machineRestarted) { [self] result in
            guard !isStopping else { return }
            switch result {
            case .success(let outcome):
                log.notice("what this node wrote as master is in its journal", ["after": "\(outcome.start)", "upto": "\(outcome.end)"])
                do {
                    try directory.keep(unsettled: outcome.end)
                    follow(try Replica(context, journal, snapshots))
                } catch {
                    takeInLater(journal, "\(error)")
                }
            case .failure(.system(let file, let error)): takeInLater(journal, "\(JournalProblem.system(file, error))")
            case .failure(let problem): giveUpBinlog(journal, problem)
            }
        }
    }

    /// Trying again does not mend the binlog. How far this node acknowledged is in there, so it votes for nobody; its database is built again.
    private func giveUpBinlog(_ journal: Journal, _ problem: JournalProblem) {
        let why = "the binlog of its database, which was the master's, can't be read: \(problem)"
        journal.forgetPromise { [self] failure in
            guard !isStopping else { return }
            if let failure { return takeInLater(journal, "\(failure)") }
            do {
                let replica = try Replica(context, journal, snapshots)
                replica.isGivenUp = true
                follow(replica)
                (activeRole as? SlaveRole)?.diverged(why)
            } catch {
                takeInLater(journal, "\(error)")
            }
        }
    }

    private func takeInLater(_ journal: Journal, _ why: String) {
        log.error("what this node wrote as master can't be brought to its journal; trying again", ["why": why])
        loop.after(milliseconds: 2000) { [self] in if !isStopping { takeIn(journal) } }
    }

    private func follow(_ replica: Replica) {
        guard !isStopping else { return }
        let leader = elections.leader.flatMap { membership.configuration.member($0) }
        let slave = SlaveRole(self, replica, master: leader?.address ?? settings.master)
        activeRole = slave
        slave.begin()
        takeOverDatabase()
    }

    // MARK: What the election says

    /// This node won that epoch.
    func lead(_ epoch: Epoch) {
        guard let slave = activeRole as? SlaveRole else { return elections.resign(.stopping) }
        keepPause(for: id)
        slave.stop()
        retire(slave)
        let replica = slave.replica
        // What came of the last link is there, or gone.
        replica.journal.settled { [self] in
            guard elections.isLeader, elections.epoch == epoch, activeRole === slave else { return }
            guard let master = MasterRole(self, epoch: epoch, takingOver: replica) else { return elections.resign(.stopping) }
            activeRole = master
            master.begin()
            takeOverDatabase()
        }
    }

    /// It follows that one; nil: nobody is known to lead.
    func follow(_ leader: NodeID?, _ epoch: Epoch) {
        clients.nodeChanged()
        change?.follows(leader)
        guard let leader else { return }
        keepPause(for: leader)
        // Where a leader is that is not on the list is known from its link alone.
        if let member = membership.configuration.member(leader) { leaderLink?.follow(elections.address(of: member), leader) }
        if activeRole is SlaveRole { clients.tell { $0.masterChanged() } }
    }

    /// It led, and does no more.
    func stopLeading(_ epoch: Epoch, _ why: StepDown) {
        guard !isStopping else { return }
        log.record("no longer master", ["epoch": "\(epoch)", "why": why.words], as: .warning)
        switch activeRole {
        case let master as MasterRole:
            let (replica, touched) = (master.untouchedReplica, master.touchedReplica)
            master.stop()
            touched?.close()
            retire(master)
            if let replica { return follow(replica) }
            activeRole = nil
            roleChanges += 1
            block(ReplyError(.notReady, "node \(id) is no longer master (\(why.words)); try again shortly"))
            useDatabase(nil)
            applied.startOver()
            clients.tell { $0.masterChanged() }
            isHalting = true
            // Sessions whose connections break now must know why: the state of this epoch is yet to be synced before the turn ends.
            clients.tellNow()
            database?.halt(killing: true)
        case let slave as SlaveRole:
            // Elected and gone before it began.
            retire(slave)
            follow(slave.replica)
        default: return
        }
    }

    func databaseHalted() {
        guard !isStopping else { return }
        if isHalting {
            isHalting = false
            return becomeSlave()
        }
        // It was not to be started again while others could take over, and now they can't.
        if activeRole is MasterRole { startDatabase(NodeDatabase.ServerStart(role: .master, serverID: serverID)) }
    }

    /// The database was on its way to the role before this one.
    private func takeOverDatabase() {
        if database?.endpoint != nil, blocked != nil { checkDatabase() }
    }

    /// What a role began may still come back to it.
    func retire(_ role: any ActiveRole) { loop.after(milliseconds: 60_000) { withExtendedLifetime(role) {} } }

    // MARK: Members

    /// The list, made here.
    func keep(_ list: MemberList) throws(SystemError) {
        let wasElecting = electsByItself
        try membership.install(list)
        keepListed()
        if electsByItself, !wasElecting {
            log.notice("the nodes choose their master by themselves from now on", ["voters": "\(list.configuration.voters.count)"])
            if role == .master { context.neverRestartDatabase() }
        }
    }

    /// Another node's list, if it is newer. `isOfMaster`: this node follows that one.
    func install(members text: String, isOfMaster: Bool) {
        // One that was not let in yet has none.
        guard directory.state.id != nil else { return }
        let list = Membership.parse(text)
        // Who follows a master by force hears of it from that one.
        if let list, list.isForced, !membership.list.isForced, !isOfMaster { return }
        if activeRole is MasterRole {
            // A node that leads knows best, unless the list is that of a later leader.
            if let list { elections.saw(list.configuration.stamp.epoch) }
            return
        }
        switch membership.offered(text, to: context.identity, isOfMaster: isOfMaster) {
        case .known: return
        case .refused(let problem): log.error("another node's list of members is wrong and was not taken", ["why": problem.words])
        case .newer(let list):
            do throws(SystemError) {
                try membership.install(list)
                keepListed()
            } catch {
                return log.error("the list of members could not be stored", ["error": "\(error)"])
            }
            // Now it is known where the leader is.
            if let leader = elections.leader, leader != id, leaderLink?.isJoined == false { follow(leader, epoch) }
        }
    }

    /// A list that is gone at a later start is missed.
    private func keepListed() {
        do throws(SystemError) { try directory.keepListed() } catch {
            log.warning("that there is a list of members could not be stored", ["error": "\(error)"])
        }
    }
}

extension Node: FollowingHost {}

extension Node: ElectionHost {
    /// Nil: it follows nobody.
    var leaderLink: LeaderLink? { (activeRole as? any FollowingRole)?.link }

    func began(_ epoch: Epoch) { leaderLink?.began(epoch) }
    func install(members text: String) { install(members: text, isOfMaster: false) }
    func keep(_ record: InSyncRecord) -> InSyncRecord? { (activeRole as? WitnessRole)?.keep(record) }
}

extension StepDown {
    var words: String {
        switch self {
        case .newerEpoch(let epoch): "epoch \(epoch) has begun"
        case .quorumLost: "too few nodes answered for an election timeout"
        case .otherLeader(let id): "node \(id) leads in the same epoch"
        case .othersWentOn(let id): "the others went on with node \(id) as their master"
        case .databaseFailed: "its database failed"
        case .removed: "it was removed"
        case .stopping: "it stops, or can't write to its disk"
        }
    }
}
