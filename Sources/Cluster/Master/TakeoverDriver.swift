import BinlogFormat
package import ClusterModel
package import Consensus
import DataDirectory
import Digests
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging
import PeerTransport
import Replication
import ReplicationLog
package import Slave
import SystemIO

/// Drives an elected node's takeover: ships its journal to the slaves, has its database apply the journal, then opens the database for
/// writes.
@LoopActor package final class TakeoverDriver {
    private unowned let master: MasterRole
    private var machine: Takeover
    private let begun: [Takeover.Action]
    package let replica: Replica
    private let beganMs = EventLoop.nowMs()
    private var isOver = false
    private static let fitnessCheckMs = 500

    package var marker: GTID { machine.marker }
    package var isStillSlave: Bool { machine.isStillSlave }

    package init(_ master: MasterRole, _ machine: Takeover, _ begun: [Takeover.Action], _ replica: Replica) {
        self.master = master
        self.machine = machine
        self.begun = begun
        self.replica = replica
    }

    private var host: any MasterDelegate { master.host }

    private var context: NodeContext { master.context }
    private var journal: Journal { replica.journal }

    package func begin() {
        context.log.notice("elected; taking over", ["epoch": "\(machine.epoch)", "log_end": "\(journal.written)"])
        journal.grew = { [weak self] in
            self?.replica.journalGrew()
            self?.master.journalGrew()
        }
        journal.becameDurable = { [weak self] in
            guard let self else { return }
            self.replica.becameDurable()
            self.master.gate.written(self.journal.received)
            self.master.inSync.review()
        }
        journal.failed = { [weak self] problem in
            self?.context.log.error("the journal can't be written", ["error": "\(problem)"])
            self?.host.elections.resign(.databaseFailed)
        }
        replica.diverged = { [weak self] in self?.failed($0) }
        replica.moved = { [weak self] in self?.applied() }
        replica.applies = { $0(nil) }
        perform(begun)
        master.gate.written(journal.received)
        watermarkMoved()
        scheduleFitnessCheck()
    }

    // MARK: Apply failures

    /// The reason this elected node cannot serve clients, or nil if no problem is known.
    package var cause: String? { replica.cause }

    /// While this node cannot serve, periodically checks for a successor: another node may by now have the whole log and be able to apply it.
    private func scheduleFitnessCheck() {
        context.loop.after(milliseconds: Self.fitnessCheckMs) { [weak self] in
            guard let self, !self.isOver else { return }
            if self.cause != nil { self.host.checkMasterFitness() }
            self.scheduleFitnessCheck()
        }
    }

    package var state: MemberState { cause == nil ? .takingOver : .applyFailed }

    package var health: String {
        guard let cause else {
            let held = master.gate.trackedWatermark < Position(marker)
            return held
                ? "This node was elected and takes over: \(master.gate.copies) nodes must hold what it has (\(marker)), then its database serves."
                : "This node was elected and takes over: its database applies what it lacks, then it serves."
        }
        let others = master.nodes().filter { $0.role == .slave }.map { "node \($0.id) at \($0.address) is \($0.state)" }.joined(separator: ", ")
        return "No node can be master now. This one was elected, and can't serve: \(cause)."
            + " It hands over to the first node that has all of the log and can apply it: \(others)."
            + " Bring back one that is away, or fix the error that this database reports; it is retried every 2 s, "
            + "and nothing that was acknowledged is lost."
    }

    package func watermarkMoved() { perform(machine.watermarkMoved(to: master.gate.trackedWatermark)) }

    private func applied() { perform(machine.applied(to: context.applied.value)) }

    /// - Parameter why: the reason the database does not start, if that is the failure.
    package func databaseFailed(_ why: String? = nil) {
        replica.databaseFailure = why
        perform(machine.databaseFailed())
    }

    private func perform(_ actions: [Takeover.Action]) {
        for action in actions where !isOver {
            switch action {
            case .appendMarker(let gtid): append(gtid)
            case .apply(let position):
                replica.committed(.upTo(position))
                applied()
            case .open(let server): open(server)
            case .serve: serve()
            case .resign(let why): host.elections.resign(why)
            }
        }
    }

    private func append(_ marker: GTID) {
        let seconds = UInt32(truncatingIfNeeded: WallClock.milliseconds() / 1000)
        guard let group = EpochMarker.group(marker, timestamp: seconds, checksum: Digests.crc32) else { return host.elections.resign(.stopping) }
        if journal.index.segments.isEmpty {
            do throws(JournalProblem) { journal.add(.format(try BinlogFiles(context.replicationLog.binlogDirectory).newestFormat())) } catch {
                context.log.error("the database's binlog can't be read, so this node can't take over", ["error": "\(error)"])
                return host.elections.resign(.databaseFailed)
            }
        }
        journal.isAwaited = true
        journal.add(.append(group, through: marker, wholeBytes: group.count))
    }

    /// Reconfigures the database as a master's, once it has applied the whole journal.
    private func open(_ server: UInt32) {
        replica.release { [weak self] problem in
            guard let self, !self.isOver else { return }
            if let problem { return self.failed(problem) }
            do throws(SystemError) { try self.context.directory.storeWrote() } catch { return self.failed("\(error)") }
            self.context.neverRestartDatabase()
            self.context.database.setServerID(server, endsRootSessions: true) { [weak self] result in
                guard let self, !self.isOver else { return }
                if case .failure(let error) = result { return self.failed("\(error)") }
                self.master.gate.databaseIsUp(binlog: Position(self.marker)) { [weak self] problem in
                    guard let self, !self.isOver else { return }
                    if let problem { return self.failed(problem) }
                    self.enableWrites()
                }
            }
        }
    }

    private func enableWrites() {
        context.database.enableWrites { [weak self] result in
            guard let self, !self.isOver else { return }
            if case .failure(let error) = result { return self.failed("\(error)") }
            self.host.transactionIDs.readTime { [weak self] problem in
                guard let self, !self.isOver else { return }
                if let problem { return self.failed(problem) }
                self.perform(self.machine.opened())
            }
        }
    }

    private func serve() {
        isOver = true
        context.log.record("serving as master", ["epoch": "\(machine.epoch)", "marker": "\(marker)", "took_ms": "\(EventLoop.nowMs() - beganMs)"])
        replica.close()
        master.tookOver()
    }

    private func failed(_ why: String) {
        context.log.error("this node can't take over", ["why": why])
        databaseFailed()
    }

    /// Abandons the takeover because this node is no longer the leader. Completed steps are not undone.
    package func end() { isOver = true }
}
