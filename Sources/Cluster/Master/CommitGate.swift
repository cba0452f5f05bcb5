package import ClusterModel
package import Consensus
import DequeModule
package import EventLoop
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging
import Replication
import Telemetry
import TextProtocol

/// Holds the master's commits back until enough nodes have them on disk: counts the slaves' acknowledgements, and has the database wait for the count.
///
/// The waiting is MariaDB's semi-synchronous replication in its AFTER_SYNC form, towards this node alone: a transaction is in the synced binlog, and
/// neither committed nor visible, until the node acknowledges it.
@LoopActor package final class CommitGate {
    package enum State: Equatable {
        /// Commits wait for nobody.
        case open
        /// Wanted, and the database not yet set up for it.
        case arming
        case armed
        /// The database can't hold commits back: why. Clients hear of a write when it is on enough nodes; others may see it before.
        case afterCommit(String)
    }

    /// A cluster whose slaves are all gone for less than this is not yet told to have lost them.
    private static let lossGraceMs = 1000

    private unowned let host: any LeadingHost
    private var context: NodeContext { host.context }
    private let fanout: BinlogFanout
    package private(set) var tracker: QuorumTracker
    package private(set) var state = State.open
    private var isDatabaseUp = false
    /// With a witness commits go through the gate even where they wait for this node alone, since the witness has to know who is in sync.
    private var waitsAlways = false
    private var isClosed = false
    /// When the slaves became too few, by the loop's clock; nil while they are enough.
    private var lostSinceMs: Int?
    private var isLossTold = false
    /// The watermark must be here before clients are served: what the database held at its start.
    private var tail: Position?
    private var whenSafe: (@LoopActor (String?) -> Void)?
    /// What this node's disk has and too few others, and since when in nanoseconds.
    private var waiting: Deque<(position: Position, sinceNs: UInt64)> = []
    private static let waitingMax = 1024
    /// More is committed.
    package var moved: (@LoopActor () -> Void)?

    /// More is held by enough nodes, be commits made to wait for that or not.
    package var counted: (@LoopActor () -> Void)?

    /// `marker`: the epoch's first entry, where it began with one.
    package init(_ host: any LeadingHost, _ fanout: BinlogFanout, marker: GTID?) {
        self.host = host
        self.fanout = fanout
        let own = host.context.id
        tracker = QuorumTracker(own: own, voters: [own], copies: 1, watermark: .start, epochStart: marker?.sequence ?? 0)
        fanout.reached = { [weak self] in self?.written($0) }
    }

    package var copies: Int { tracker.copies }
    package var isWanted: Bool { tracker.copies > 1 || waitsAlways }
    /// No commit passes by the gate, and no client hears of one before it may.
    package var isHolding: Bool {
        switch state {
        case .armed, .afterCommit: isDatabaseUp
        case .open, .arming: false
        }
    }
    package var watermark: Position { isWanted ? tracker.watermark : context.applied.value }
    package var trackedWatermark: Position { tracker.watermark }
    var ownDurable: Position { tracker.position(of: context.id) }
    package func position(of node: NodeID) -> Position { tracker.position(of: node) }
    var commitment: Commitment { isWanted ? .upTo(tracker.watermark) : .all }

    // MARK: The database

    /// Before clients are served: what waits is set up, and what the database holds already is on enough nodes. `done` hears what is wrong.
    package func databaseIsUp(binlog: Position, done: @escaping @LoopActor (String?) -> Void) {
        guard !isClosed else { return done("this node is no longer master") }
        isDatabaseUp = true
        guard isWanted else {
            guard context.settings.database.mode == .external else { return done(nil) }
            // Set up by an earlier run, nobody would acknowledge its commits.
            return context.control.query("SET GLOBAL rpl_semi_sync_master_enabled=OFF") { _ in done(nil) }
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

    /// What the node waits for before it serves, or its commits wait for in vain; nil when it is not the slaves.
    var waitingWords: String? {
        if let gap = fanout.gap {
            return "Writes wait for good on this master: \(gap), since somebody set gtid_seq_no, and no other node takes that. "
                + "Kill this node, say .promote on another one, and start this one again: it takes back what nobody was told is written."
        }
        guard let tail, whenSafe != nil, tracker.watermark < tail else { return nil }
        return "This master serves once \(copies) nodes hold what it has (\(tail)); they are known to hold \(tracker.watermark)."
    }

    private static let settings = [
        "SET GLOBAL rpl_semi_sync_master_wait_point=AFTER_SYNC", "SET GLOBAL rpl_semi_sync_master_timeout=4294967295",
        "SET GLOBAL rpl_semi_sync_master_wait_no_slave=ON", "SET GLOBAL rpl_semi_sync_master_enabled=ON",
    ]

    private func arm(after position: Position, done: @escaping @LoopActor (String?) -> Void) {
        state = .arming
        context.applied.limit = tracker.watermark
        context.control.queries(Self.settings) { [self] result in
            // A node was removed meanwhile, and what was asked of the database after this undoes it.
            guard isWanted else { return done(nil) }
            switch result {
            case .success: state = .armed
            case .failure(let error) where !error.lostConnection && context.settings.database.mode == .external:
                context.log.warning(
                    "the database can't hold commits back, so others may see a write before enough nodes have it", ["why": "\(error)"])
                state = .afterCommit("\(error)")
            case .failure(let error): return done("the database could not be made to hold commits back: \(error)")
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

    // MARK: Who counts

    /// Whose copies count from now on, and how many are needed. `always`: also where that is this node's alone.
    package func configure(voters: Set<NodeID>, copies: Int, always: Bool = false) {
        let wasWanted = isWanted
        waitsAlways = always
        _ = tracker.configure(voters: voters, copies: copies)
        if isWanted != wasWanted {
            context.log.notice(
                isWanted ? "commits wait for other nodes from now on" : "commits wait for no other node from now on", ["nodes": "\(copies)"])
        }
        if isWanted, !wasWanted {
            // All that was committed until now was so by the rule of its time.
            // In one step with the limit: clients' writes are answered meanwhile.
            tracker.assume(isDatabaseUp ? context.applied.beginLimit() : context.applied.value)
            if isDatabaseUp { armRunning() }
        } else if !isWanted, wasWanted {
            openUp()
        }
        watermarkMoved()
    }

    private func armRunning() {
        // It would set a limit to what the database shows that nobody lifts again.
        guard !isClosed else { return }
        context.control.query("SELECT @@GLOBAL.gtid_binlog_pos AS binlog") { [self] result in
            guard !isClosed, isWanted, isDatabaseUp, state == .open else { return }
            let position = (try? result.get()).flatMap { Position(list: $0["binlog"] ?? "") } ?? context.applied.value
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

    /// Somebody else changed how the database holds commits, or what its log looks like: it is set up again, and its log read from a new connection, since
    /// the server may no longer listen on the old one.
    package func setUpAgain() {
        switch state {
        case .arming: return
        case .open, .afterCommit: fanout.readAgain()
        case .armed:
            state = .open
            // Begins once it is set up.
            fanout.readAgain()
            armRunning()
        }
    }

    private func openUp() {
        context.applied.limit = nil
        // First let go what waits, then wait no more: switched off, the database would commit what nobody counted.
        fanout.letCommitsGo()
        (state, lostSinceMs, isLossTold, waiting) = (.open, nil, false, [])
        // Slaves wait for nobody either, and hear of it at once when that changes again.
        moved?()
        guard isDatabaseUp else { return }
        context.control.query("SET GLOBAL rpl_semi_sync_master_enabled=OFF") { _ in }
    }

    // MARK: Counting

    /// The node's own disk has the log up to there.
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

    /// This node leads no more: nothing waits here.
    package func close() {
        isClosed = true
        isDatabaseUp = false
        (counted, moved, whenSafe) = (nil, nil, nil)
        context.applied.limit = nil
    }

    // MARK: Loss

    /// `reachable`: the slaves that are connected and receive.
    package func look(reachable: Set<NodeID>) {
        guard isWanted, tracker.isLost(reachable: reachable) else {
            if let since = lostSinceMs, isQuorumLost {
                context.log.record(
                    "enough nodes are within reach again", ["nodes": "\(copies)", "without_writes_ms": "\(EventLoop.nowMs() - since)"])
            }
            (lostSinceMs, isLossTold) = (nil, false)
            return
        }
        lostSinceMs = lostSinceMs ?? EventLoop.nowMs()
        if !isLossTold, isQuorumLost {
            isLossTold = true
            context.log.record(
                "too few nodes are within reach: writes are refused", ["needed": "\(copies)", "reachable": "\(reachable.count + 1)"], as: .error)
        }
    }

    var isQuorumLost: Bool { lostSinceMs.map { EventLoop.nowMs() - $0 >= Self.lossGraceMs } ?? false }

    /// What a write is told that would only wait.
    var lossError: ReplyError? {
        guard isQuorumLost else { return nil }
        return ReplyError(
            .noQuorum,
            "a write must be on \(copies) nodes and too few are within reach, so this was not run; .nodes tells which are away\(host.readsWords)")
    }

    /// In words, for `.status`.
    package var words: String {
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
