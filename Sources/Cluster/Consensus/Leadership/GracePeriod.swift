package import ClusterModel

/// The time after a change of master in which only replays run, so that the former holders of locks get them back
/// before anybody else. The idea is that of NFS (RFC 8881, section 8.4.2).
///
///     open ──every claimant has settled, or the limit has passed──► ended
///
/// A transaction that held locks continues only if the period accepts its claim after its replay. The period never
/// reopens, so nothing but replays has run before an accepted claim.
package struct GracePeriod: Sendable {
    /// A gateway or a node, whose sessions may have held locks.
    package enum Claimant: Sendable {
        case reclaiming, settled
        /// It runs release 0.4.0, which does not say when it is done. It counts as settled once replays pause.
        case unannounced
    }

    package static let limitMs: Int = 1000
    /// A busy machine with many open transactions needs longer, and gets this time while their replays advance.
    private static let busyLimitMs: Int = 3000
    /// A replay counts as advancing for this time after a request.
    private static let stallMs: Int = 250
    /// Sessions that wait for a master find it within this time.
    private static let firstPauseMs: Int = 40
    private static let pauseMs: Int = 60

    package private(set) var isOpen: Bool = true
    private let formerWriter: UInt32?
    private let lastHeardTerm: MasterTerm?
    private let deadlineMs: Int
    private let lastDeadlineMs: Int
    private let isHandover: Bool
    private var stalledAtMs: Int = 0
    private var quietAtMs: Int

    /// - Parameters:
    ///   - formerWriter: the server ID of the log's last entry before this master's marker. A master serves only once
    ///     its marker is committed, so no other has granted a lock since.
    ///   - lastHeardTerm: the term of the last master that this node has followed. Without automatic failover, a master
    ///     restarts under the same server ID.
    ///   - isHandover: whether the former master has stepped down for this one. That must not fail a replay that is
    ///     only slow, so even one long statement extends the period.
    package init(formerWriter: UInt32?, lastHeardTerm: MasterTerm?, isHandover: Bool = false, nowMs: Int) {
        self.lastHeardTerm = lastHeardTerm
        self.formerWriter = formerWriter
        deadlineMs = nowMs + Self.limitMs
        lastDeadlineMs = nowMs + (isHandover ? handoverReplayMsMax : Self.busyLimitMs)
        self.isHandover = isHandover
        quietAtMs = nowMs + Self.firstPauseMs
    }

    /// - Parameter term: the one in which the claimant has had its locks.
    package func acceptsClaim(from term: MasterTerm) -> Bool {
        let isEarlierRun: Bool = lastHeardTerm?.serverID == term.serverID && lastHeardTerm != term
        return isOpen && term.serverID == formerWriter && !isEarlierRun
    }

    /// A request of a replay has begun or ended, its table has been checked, or a gateway has been admitted.
    package mutating func replaysAdvanced(nowMs: Int) {
        quietAtMs = max(quietAtMs, nowMs + Self.pauseMs)
        stalledAtMs = nowMs + Self.stallMs
    }

    /// Call this every few milliseconds with the claimants that are connected.
    package mutating func check(_ claimants: [Claimant], isReplayRunning: Bool, nowMs: Int) {
        let isQuiet: Bool = nowMs >= quietAtMs && !isReplayRunning
        let haveSettled: Bool = claimants.allSatisfy { $0 == .settled || $0 == .unannounced && isQuiet }
        let isAdvancing: Bool = nowMs < stalledAtMs || isHandover && isReplayRunning
        if haveSettled || nowMs >= (isAdvancing ? lastDeadlineMs : deadlineMs) { isOpen = false }
    }
}

/// Decides when the sessions of a gateway or a slave can no longer claim their locks. A master ends the sessions of a
/// silent peer, and may give their locks away before it fails itself.
package struct ClaimExpiry: Sendable {
    /// It is nil while no master can be counting this peer's silence.
    private var masterHeardAtMs: Int?

    package init() {}

    package mutating func masterHeard(nowMs: Int) { masterHeardAtMs = nowMs }

    /// The master has closed its link, or has a successor. Call `takeExpiry` first.
    package mutating func masterEnded() { masterHeardAtMs = nil }

    /// Returns true once for each silence that has lasted so long.
    package mutating func takeExpiry(afterMs limitMs: Int, nowMs: Int) -> Bool {
        guard let heardAtMs = masterHeardAtMs, nowMs - heardAtMs >= limitMs else { return false }
        masterHeardAtMs = nil
        return true
    }
}
