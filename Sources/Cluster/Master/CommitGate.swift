package import ClusterModel
package import Consensus
import DequeModule
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
package import NodeCore
import NodeLogging
import Telemetry

/// Blocks each commit on the master until a quorum has the transaction on disk, as counted from the slaves'
/// acknowledgements.
///
/// The wait uses MariaDB's semi-synchronous replication in AFTER_SYNC mode, with this node as the only semi-sync
/// replica. A transaction is in the synced binlog, but neither committed nor visible, until the node acknowledges it.
@LoopActor package final class CommitGate {
    package enum State: Equatable {
        /// Commits do not wait for other nodes.
        case open
        /// Commits must wait, but the database is not configured for that yet.
        case arming
        case armed
        /// The database cannot block commits, for the given reason. The writer's response waits for the quorum, but
        /// other clients may see the write earlier.
        case afterCommit(String)
    }

    /// How long the quorum must stay unreachable before it counts as lost.
    private static let quorumLossGraceMs = 1000

    private unowned let delegate: any MasterDelegate
    private var context: NodeContext { delegate.context }
    private let scope: RoleScope
    private let fanout: BinlogFanout
    package private(set) var quorumTracker: QuorumTracker
    package private(set) var state = State.open
    private var isDatabaseUp = false
    /// Whether commits are gated even if they wait only for this node. True with a witness, which must know the in-sync
    /// set.
    private var gatesEveryCommit = false
    /// The loop time at which the quorum was lost, or nil while enough slaves are reachable.
    private var quorumLostSinceMs: Int?
    private var isQuorumLossLogged = false
    /// The end of the binlog when the database started. A quorum must hold the log up to here before clients are
    /// served.
    private var startupBinlogEnd: Position?
    private var onStartupLogReplicated: (@LoopActor (StepResult) -> Void)?
    /// The positions that are durable here but not yet on a quorum, each with the time its wait began.
    private var pendingCommitTimes: Deque<(position: Position, sinceNs: UInt64)> = []
    private static let pendingCommitTimesMax = 1024
    package var onCommitPositionMoved: (@LoopActor () -> Void)?

    /// Called when the quorum's watermark advances, whether or not commits wait for it.
    package var onWatermarkMoved: (@LoopActor () -> Void)?

    /// - Parameter marker: the epoch's first log entry, if the epoch began with one.
    package init(_ host: any MasterDelegate, _ scope: RoleScope, _ fanout: BinlogFanout, marker: GTID?) {
        self.delegate = host
        self.scope = scope
        self.fanout = fanout
        let own = host.context.id
        quorumTracker = QuorumTracker(
            own: own,
            voters: [own],
            copies: 1,
            watermark: .start,
            epochStart: marker?.sequence ?? 0
        )
        fanout.onDurablePosition = { [weak self] in self?.recordLocallyDurable($0) }
    }

    package var requiredCopies: Int { quorumTracker.requiredCopies }
    package var mustGateCommits: Bool { quorumTracker.requiredCopies > 1 || gatesEveryCommit }
    /// Whether the gate is in effect, so that no client gets a response before a quorum has its write.
    package var isGatingCommits: Bool {
        switch state {
        case .armed, .afterCommit: isDatabaseUp
        case .open, .arming: false
        }
    }
    /// Whether semi-sync must be enabled on the database. Nil while it is being enabled, or if the database cannot
    /// enable it.
    package var requiresSemiSync: Bool? {
        switch state {
        case .open: mustGateCommits ? nil : false
        case .armed: true
        case .arming, .afterCommit: nil
        }
    }

    package var commitPosition: Position { mustGateCommits ? quorumTracker.watermark : context.appliedPosition.value }
    package var quorumWatermark: Position { quorumTracker.watermark }
    var localDurablePosition: Position { quorumTracker.position(of: context.id) }
    package func position(of node: NodeID) -> Position { quorumTracker.position(of: node) }
    var commitLimit: CommitLimit { mustGateCommits ? .upTo(quorumTracker.watermark) : .all }

    // MARK: The database

    /// Configures semi-sync and waits until a quorum has the existing binlog. Call before serving.
    package func databaseIsUp(binlog: Position, done: @escaping @LoopActor (StepResult) -> Void) {
        guard !scope.hasEnded else { return done(.failure("this node is no longer master")) }
        isDatabaseUp = true
        guard mustGateCommits else {
            fanout.follow(after: binlog)
            guard context.settings.database.mode == .external else { return done(.succeeded) }
            // If an earlier run left semi-sync enabled, nothing would acknowledge the commits.
            return context.database.setSemiSync(false) { _ in done(.succeeded) }
        }
        enableSemiSync(after: binlog) { [self] result in
            guard case .success = result else { return done(result) }
            startupBinlogEnd = binlog
            onStartupLogReplicated = done
            if quorumTracker.watermark < binlog {
                context.log.notice(
                    "waiting until enough nodes hold what this master has",
                    ["position": "\(binlog)", "nodes": "\(requiredCopies)"]
                )
            }
            checkStartupLogReplicated()
        }
    }

    package func databaseIsDown() {
        isDatabaseUp = false
        onStartupLogReplicated = nil
        startupBinlogEnd = nil
        if case .armed = state { state = .arming }
    }

    /// A message explaining why this master cannot start serving or cannot commit, or nil if nothing blocks it.
    var blockedMessage: String? {
        if let gap = fanout.gtidGapDescription {
            return
                "Writes are blocked permanently on this master: \(gap), because a client set gtid_seq_no, and "
                + "no other node accepts the gap. "
                    + """
                    Kill this node, run .promote on another one, and restart this one: it rolls back the writes that \
                    were never acknowledged.
                    """
        }
        guard let startupBinlogEnd, onStartupLogReplicated != nil, quorumTracker.watermark < startupBinlogEnd else {
            return nil
        }
        return
            """
            This master serves once \(requiredCopies) nodes hold what it has (\(startupBinlogEnd)); they are known to \
            hold \(quorumTracker.watermark).
            """
    }

    private func enableSemiSync(after position: Position, done: @escaping @LoopActor (StepResult) -> Void) {
        state = .arming
        context.appliedPosition.quorumLimit = quorumTracker.watermark
        context.database.setSemiSync(true) { [self] result in
            // Commits no longer need to wait, because a node was removed meanwhile. The statement that disables
            // semi-sync is already queued.
            guard mustGateCommits else { return done(.succeeded) }
            switch result {
            case .success: state = .armed
            case .failure(let error) where !error.lostConnection && context.settings.database.mode == .external:
                context.log.warning(
                    "the database can't block commits, so other clients may see a write before a quorum has it",
                    ["why": "\(error)"]
                )
                state = .afterCommit("\(error)")
            case .failure(let error):
                return done(.failure("semi-synchronous replication could not be enabled on the database: \(error)"))
            }
            _ = quorumTracker.masterSynced(to: position)
            let holds = state == .armed
            fanout.delayCommits(after: position, holds: holds) { [weak self] in !holds || self?.state == .armed }
            watermarkMoved()
            done(.succeeded)
        }
    }

    private func checkStartupLogReplicated() {
        guard let startupBinlogEnd, startupBinlogEnd <= quorumTracker.watermark, let done = onStartupLogReplicated
        else { return }
        onStartupLogReplicated = nil
        self.startupBinlogEnd = nil
        done(.succeeded)
    }

    // MARK: Quorum configuration

    /// Sets the nodes whose copies count and how many copies are required. With `always`, commits wait even if only
    /// this node counts.
    package func configure(voters: Set<NodeID>, copies: Int, always: Bool = false) {
        let wasWanted = mustGateCommits
        gatesEveryCommit = always
        _ = quorumTracker.configure(voters: voters, copies: copies)
        if mustGateCommits != wasWanted {
            context.log.notice(
                mustGateCommits
                    ? "commits wait for other nodes from now on" : "commits wait for no other node from now on",
                ["nodes": "\(copies)"]
            )
        }
        if mustGateCommits, !wasWanted {
            // Earlier commits were valid under the previous quorum rule, so they count as replicated.
            // `beginQuorumLimit` reads the position and sets the limit in one atomic step, because clients keep
            // writing.
            quorumTracker.assumeCommitted(
                isDatabaseUp ? context.appliedPosition.beginQuorumLimit() : context.appliedPosition.value
            )
            if isDatabaseUp { enableSemiSyncWhileServing() }
        } else if !mustGateCommits, wasWanted {
            stopGatingCommits()
        }
        watermarkMoved()
    }

    private func enableSemiSyncWhileServing() {
        // On a closed gate, enabling semi-sync would limit the applied position, and nothing would lift that limit.
        guard !scope.hasEnded else { return }
        context.database.readPositions { [self] result in
            guard !scope.hasEnded, mustGateCommits, isDatabaseUp, state == .open else { return }
            let position = (try? result.get().binlogEnd) ?? context.appliedPosition.value
            enableSemiSync(after: position) { [self] enabled in
                guard let problem = enabled.failure?.description else { return }
                context.log.error(problem)
                scope.after(milliseconds: 1000) { [self] in
                    state = .open
                    enableSemiSyncWhileServing()
                }
            }
        }
    }

    /// Configures the database again after an external change to its semi-sync or binlog settings. The binlog is read
    /// over a new connection, because the server may no longer accept acknowledgements on the old one.
    package func reconfigureDatabase() {
        switch state {
        case .arming: return
        case .open, .afterCommit: fanout.reopenStream()
        case .armed:
            state = .open
            // The new reader starts once the database is configured.
            fanout.reopenStream()
            enableSemiSyncWhileServing()
        }
    }

    private func stopGatingCommits() {
        context.appliedPosition.quorumLimit = nil
        // Release the waiting commits before disabling semi-sync. Otherwise the database would commit transactions that
        // were never counted.
        fanout.releaseAllCommits()
        state = .open
        quorumLostSinceMs = nil
        isQuorumLossLogged = false
        pendingCommitTimes = []
        // Notify the slaves that they may now apply transactions without waiting for a commit position.
        onCommitPositionMoved?()
        guard isDatabaseUp else { return }
        context.database.setSemiSync(false)
    }

    // MARK: Counting

    package func recordLocallyDurable(_ position: Position) {
        if mustGateCommits, localDurablePosition < position, pendingCommitTimes.count < Self.pendingCommitTimesMax {
            pendingCommitTimes.append((position, EventLoop.nowNanoseconds()))
        }
        if quorumTracker.masterSynced(to: position) { watermarkMoved() }
    }

    package func recordAck(by node: NodeID, to position: Position) {
        if quorumTracker.acked(by: node, to: position) { watermarkMoved() }
    }

    package func recordResume(by node: NodeID, at position: Position) {
        quorumTracker.replicationResumed(by: node, at: position)
    }

    private func watermarkMoved() {
        onWatermarkMoved?()
        guard mustGateCommits else { return }
        // The limit moves first, so that it covers every commit that a read on another loop can see.
        if isDatabaseUp { context.appliedPosition.quorumLimit = quorumTracker.watermark }
        fanout.releaseCommits(upTo: quorumTracker.watermark)
        while let first = pendingCommitTimes.first, first.position <= quorumTracker.watermark {
            context.counters.quorumWaitTimes.add(
                microseconds: Int((EventLoop.nowNanoseconds() - pendingCommitTimes.removeFirst().sinceNs) / 1000)
            )
        }
        checkStartupLogReplicated()
        onCommitPositionMoved?()
    }

    /// Closes the gate once the scope has ended, because this node is no longer the leader.
    package func close() {
        isDatabaseUp = false
        onWatermarkMoved = nil
        onCommitPositionMoved = nil
        onStartupLogReplicated = nil
        context.appliedPosition.quorumLimit = nil
    }

    // MARK: Quorum loss

    /// Detects the loss or recovery of the quorum. `reachable` contains the slaves that are connected and receiving.
    package func checkQuorumLoss(reachable: Set<NodeID>) {
        guard mustGateCommits, quorumTracker.isQuorumLost(reachable: reachable) else {
            if let since = quorumLostSinceMs, isQuorumLost {
                context.log.logAndAudit(
                    "enough nodes are within reach again",
                    ["nodes": "\(requiredCopies)", "without_writes_ms": "\(EventLoop.nowMs() - since)"]
                )
            }
            quorumLostSinceMs = nil
            isQuorumLossLogged = false
            return
        }
        quorumLostSinceMs = quorumLostSinceMs ?? EventLoop.nowMs()
        if !isQuorumLossLogged, isQuorumLost {
            isQuorumLossLogged = true
            context.log.logAndAudit(
                "too few nodes are within reach: writes are refused",
                ["needed": "\(requiredCopies)", "reachable": "\(reachable.count + 1)"],
                as: .error
            )
        }
    }

    /// Whether the last check found too few slaves. This is already true during the grace period.
    var isQuorumUnreachable: Bool { quorumLostSinceMs != nil }

    var isQuorumLost: Bool { quorumLostSinceMs.map { EventLoop.nowMs() - $0 >= Self.quorumLossGraceMs } ?? false }

    /// The error that refuses a write while the quorum is lost, because the write would block. Nil otherwise.
    var quorumLossError: ReplyError? {
        guard isQuorumLost else { return nil }
        return ReplyError(
            .noQuorum,
            """
            a write must be on \(requiredCopies) nodes and too few are within reach, so this was not run; .nodes shows \
            which are away\(delegate.readAvailabilityHint)
            """
        )
    }

    /// The gate's state as `.status` shows it.
    package var stateDescription: String {
        switch state {
        case .open: "open: commits wait for no slave"
        case .arming: "closed: the database is being set up"
        case .armed:
            isQuorumLost
                ? "closed: too few nodes are within reach"
                : gatesEveryCommit
                    ? "commits wait until all in sync hold them"
                    : "commits wait until \(requiredCopies) nodes hold them"
        case .afterCommit(let why):
            "answers wait until \(requiredCopies) nodes hold the write, but others may see it before: \(why)"
        }
    }
}
