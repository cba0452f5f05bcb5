package import ClusterModel
package import Consensus
import DequeModule
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging
import Replication
import Telemetry

/// Blocks each commit on the master until a quorum has the transaction on disk, as counted from the slaves' acknowledgements.
///
/// The wait uses MariaDB's semi-synchronous replication in AFTER_SYNC mode, with this node as the only semi-sync replica. A transaction is
/// in the synced binlog, but neither committed nor visible, until the node acknowledges it.
@LoopActor package final class CommitGate {
    package enum State: Equatable {
        /// Commits do not wait for other nodes.
        case open
        /// Commits must wait, but the database is not configured for that yet.
        case arming
        case armed
        /// The database cannot block commits, for the given reason. The writer's response waits for the quorum, but other clients may see
        /// the write earlier.
        case afterCommit(String)
    }

    /// How long the quorum must stay unreachable before it counts as lost.
    private static let lossGraceMs = 1000

    private unowned let host: any MasterDelegate
    private var context: NodeContext { host.context }
    private let fanout: BinlogFanout
    package private(set) var tracker: QuorumTracker
    package private(set) var state = State.open
    private var isDatabaseUp = false
    /// Whether commits are gated even if they wait only for this node. True with a witness, which must know the in-sync set.
    private var waitsAlways = false
    private var isClosed = false
    /// The loop time at which the quorum was lost, or nil while enough slaves are reachable.
    private var lostSinceMs: Int?
    private var isLossReported = false
    /// The end of the binlog when the database started. A quorum must hold the log up to here before clients are served.
    private var tail: Position?
    private var whenSafe: (@LoopActor (String?) -> Void)?
    /// The positions that are durable here but not yet on a quorum, each with the time its wait began.
    private var waiting: Deque<(position: Position, sinceNs: UInt64)> = []
    private static let waitingMax = 1024
    package var moved: (@LoopActor () -> Void)?

    /// Called when the quorum's watermark advances, whether or not commits wait for it.
    package var counted: (@LoopActor () -> Void)?

    /// - Parameter marker: the epoch's first log entry, if the epoch began with one.
    package init(_ host: any MasterDelegate, _ fanout: BinlogFanout, marker: GTID?) {
        self.host = host
        self.fanout = fanout
        let own = host.context.id
        tracker = QuorumTracker(own: own, voters: [own], copies: 1, watermark: .start, epochStart: marker?.sequence ?? 0)
        fanout.reached = { [weak self] in self?.written($0) }
    }

    package var copies: Int { tracker.copies }
    package var isWanted: Bool { tracker.copies > 1 || waitsAlways }
    /// Whether the gate is in effect, so that no client gets a response before a quorum has its write.
    package var isHolding: Bool {
        switch state {
        case .armed, .afterCommit: isDatabaseUp
        case .open, .arming: false
        }
    }
    /// Whether semi-sync must be enabled on the database. Nil while it is being enabled, or if the database cannot enable it.
    package var requiresSemiSync: Bool? {
        switch state {
        case .open: isWanted ? nil : false
        case .armed: true
        case .arming, .afterCommit: nil
        }
    }

    package var watermark: Position { isWanted ? tracker.watermark : context.applied.value }
    package var trackedWatermark: Position { tracker.watermark }
    var ownDurable: Position { tracker.position(of: context.id) }
    package func position(of node: NodeID) -> Position { tracker.position(of: node) }
    var commitment: CommitLimit { isWanted ? .upTo(tracker.watermark) : .all }

    // MARK: The database

    /// Configures semi-sync and waits until a quorum has the existing binlog. Call before serving. `done` receives an error message or nil.
    package func databaseIsUp(binlog: Position, done: @escaping @LoopActor (String?) -> Void) {
        guard !isClosed else { return done("this node is no longer master") }
        isDatabaseUp = true
        guard isWanted else {
            guard context.settings.database.mode == .external else { return done(nil) }
            // If an earlier run left semi-sync enabled, nothing would acknowledge the commits.
            return context.database.setSemiSync(false) { _ in done(nil) }
        }
        arm(after: binlog) { [self] problem in
            if let problem { return done(problem) }
            tail = binlog
            whenSafe = done
            if tracker.watermark < binlog {
                context.log.notice("waiting until enough nodes hold what this master has", ["position": "\(binlog)", "nodes": "\(copies)"])
            }
            checkSafe()
        }
    }

    package func databaseIsDown() {
        isDatabaseUp = false
        whenSafe = nil
        tail = nil
        if case .armed = state { state = .arming }
    }

    /// A message explaining why this master cannot start serving or cannot commit, or nil if nothing blocks it.
    var blockedMessage: String? {
        if let gap = fanout.gap {
            return "Writes are blocked permanently on this master: \(gap), because a client set gtid_seq_no, and no other node accepts the gap. "
                + "Kill this node, run .promote on another one, and restart this one: it rolls back the writes that were never acknowledged."
        }
        guard let tail, whenSafe != nil, tracker.watermark < tail else { return nil }
        return "This master serves once \(copies) nodes hold what it has (\(tail)); they are known to hold \(tracker.watermark)."
    }

    private func arm(after position: Position, done: @escaping @LoopActor (String?) -> Void) {
        state = .arming
        context.applied.limit = tracker.watermark
        context.database.setSemiSync(true) { [self] result in
            // Commits no longer need to wait, because a node was removed meanwhile. The statement that disables semi-sync is already queued.
            guard isWanted else { return done(nil) }
            switch result {
            case .success: state = .armed
            case .failure(let error) where !error.lostConnection && context.settings.database.mode == .external:
                context.log.warning(
                    "the database can't block commits, so other clients may see a write before a quorum has it", ["why": "\(error)"])
                state = .afterCommit("\(error)")
            case .failure(let error): return done("semi-synchronous replication could not be enabled on the database: \(error)")
            }
            _ = tracker.ownIsDurable(to: position)
            let holds = state == .armed
            fanout.holdCommits(after: position, holds: holds) { [weak self] in !holds || self?.state == .armed }
            watermarkMoved()
            done(nil)
        }
    }

    private func checkSafe() {
        guard let tail, tail <= tracker.watermark, let done = whenSafe else { return }
        whenSafe = nil
        self.tail = nil
        done(nil)
    }

    // MARK: Quorum configuration

    /// Sets the nodes whose copies count and how many copies are required. With `always`, commits wait even if only this node counts.
    package func configure(voters: Set<NodeID>, copies: Int, always: Bool = false) {
        let wasWanted = isWanted
        waitsAlways = always
        _ = tracker.configure(voters: voters, copies: copies)
        if isWanted != wasWanted {
            context.log.notice(
                isWanted ? "commits wait for other nodes from now on" : "commits wait for no other node from now on", ["nodes": "\(copies)"])
        }
        if isWanted, !wasWanted {
            // Earlier commits were valid under the previous quorum rule, so they count as replicated. `beginLimit` reads the position
            // and sets the limit in one atomic step, because clients keep writing.
            tracker.assume(isDatabaseUp ? context.applied.beginLimit() : context.applied.value)
            if isDatabaseUp { armRunning() }
        } else if !isWanted, wasWanted {
            openUp()
        }
        watermarkMoved()
    }

    private func armRunning() {
        // On a closed gate, enabling semi-sync would limit the applied position, and nothing would lift that limit.
        guard !isClosed else { return }
        context.database.readPositions { [self] result in
            guard !isClosed, isWanted, isDatabaseUp, state == .open else { return }
            let position = (try? result.get().binlog) ?? context.applied.value
            arm(after: position) { [self] problem in
                guard let problem else { return }
                context.log.error(problem)
                context.loop.after(milliseconds: 1000) { [self] in
                    state = .open
                    armRunning()
                }
            }
        }
    }

    /// Configures the database again after an external change to its semi-sync or binlog settings. The binlog is read over a new
    /// connection, because the server may no longer accept acknowledgements on the old one.
    package func reconfigureDatabase() {
        switch state {
        case .arming: return
        case .open, .afterCommit: fanout.readAgain()
        case .armed:
            state = .open
            // The new reader starts once the database is configured.
            fanout.readAgain()
            armRunning()
        }
    }

    private func openUp() {
        context.applied.limit = nil
        // Release the waiting commits before disabling semi-sync. Otherwise the database would commit transactions that were never counted.
        fanout.releaseAllCommits()
        (state, lostSinceMs, isLossReported, waiting) = (.open, nil, false, [])
        // Notify the slaves that they may now apply transactions without waiting for a commit position.
        moved?()
        guard isDatabaseUp else { return }
        context.database.setSemiSync(false)
    }

    // MARK: Counting

    package func written(_ position: Position) {
        if isWanted, ownDurable < position, waiting.count < Self.waitingMax { waiting.append((position, EventLoop.now())) }
        if tracker.ownIsDurable(to: position) { watermarkMoved() }
    }

    package func acked(by node: NodeID, to position: Position) { if tracker.acked(by: node, to: position) { watermarkMoved() } }

    package func resumed(by node: NodeID, at position: Position) { tracker.resumed(by: node, at: position) }

    private func watermarkMoved() {
        counted?()
        guard isWanted else { return }
        fanout.release(upTo: tracker.watermark)
        if isDatabaseUp { context.applied.limit = tracker.watermark }
        while let first = waiting.first, first.position <= tracker.watermark {
            context.measures.commitWaits.add(microseconds: Int((EventLoop.now() - waiting.removeFirst().sinceNs) / 1000))
        }
        checkSafe()
        moved?()
    }

    /// Closes the gate because this node is no longer the leader.
    package func close() {
        isClosed = true
        isDatabaseUp = false
        (counted, moved, whenSafe) = (nil, nil, nil)
        context.applied.limit = nil
    }

    // MARK: Quorum loss

    /// Detects the loss or recovery of the quorum. `reachable` contains the slaves that are connected and receiving.
    package func look(reachable: Set<NodeID>) {
        guard isWanted, tracker.isLost(reachable: reachable) else {
            if let since = lostSinceMs, isQuorumLost {
                context.log.record(
                    "enough nodes are within reach again", ["nodes": "\(copies)", "without_writes_ms": "\(EventLoop.nowMs() - since)"])
            }
            (lostSinceMs, isLossReported) = (nil, false)
            return
        }
        lostSinceMs = lostSinceMs ?? EventLoop.nowMs()
        if !isLossReported, isQuorumLost {
            isLossReported = true
            context.log.record(
                "too few nodes are within reach: writes are refused", ["needed": "\(copies)", "reachable": "\(reachable.count + 1)"], as: .error)
        }
    }

    var isQuorumLost: Bool { lostSinceMs.map { EventLoop.nowMs() - $0 >= Self.lossGraceMs } ?? false }

    /// The error that refuses a write while the quorum is lost, because the write would block. Nil otherwise.
    var lossError: ReplyError? {
        guard isQuorumLost else { return nil }
        return ReplyError(
            .noQuorum,
            "a write must be on \(copies) nodes and too few are within reach, so this was not run; .nodes shows which are away\(host.readAvailabilityHint)"
        )
    }

    /// The gate's state as `.status` shows it.
    package var explanation: String {
        switch state {
        case .open: "open: commits wait for no slave"
        case .arming: "closed: the database is being set up"
        case .armed:
            isQuorumLost
                ? "closed: too few nodes are within reach"
                : waitsAlways ? "commits wait until all in sync hold them" : "commits wait until \(copies) nodes hold them"
        case .afterCommit(let why): "answers wait until \(copies) nodes hold the write, but others may see it before: \(why)"
        }
    }
}
