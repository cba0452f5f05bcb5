package import ClusterModel

/// Decides which versions of the cluster's configuration a member stores, and when it asks its master for one. The
/// master's side is `ConfigurationWriter`.
///
///     waiting ──its copy may differ from the master's──► fetching ──answered, or timed out──► waiting
package struct ConfigurationFollowerMachine: Sendable {
    /// What a member knows when it decides.
    package struct View: Sendable {
        let copy: ClusterConfiguration
        let epoch: Epoch
        /// The leader of that epoch, if the member knows it. It may be the member itself.
        let leader: NodeID?
        let isLeader: Bool
        let side: SplitSide

        package init(copy: ClusterConfiguration, epoch: Epoch, leader: NodeID?, isLeader: Bool, side: SplitSide) {
            self.copy = copy
            self.epoch = epoch
            self.leader = leader
            self.isLeader = isLeader
            self.side = side
        }
    }

    /// How the member's copy compares with its master's, by the fingerprint on their link.
    package enum Comparison: Sendable {
        case equal, different
        /// A node that is about to take a snapshot has no link.
        case unknown
    }

    /// The response to a version that a master has sent.
    package enum Verdict: Sendable {
        /// The sender is not this member's master.
        case refuse
        /// The member's copy is at least as recent.
        case keepCopy
        case store
    }

    private enum Phase: Equatable {
        case waiting(untilMs: Int)
        case fetching
    }

    private static let retryMs: Int = 1000
    private static let catchUpMsMax: Int = 120_000

    /// Whether the member has compared its copy with a master's since it started, or has tried to.
    package private(set) var hasCompared: Bool = false
    private var phase: Phase = .waiting(untilMs: .min)
    /// A node that has missed a change while it was down restarts by itself to apply it, but only at its first contact
    /// with a master. This is nil after that contact.
    private var mayRestartUntilMs: Int?

    package init(startedAtMs: Int) { mayRestartUntilMs = startedAtMs + Self.catchUpMsMax }

    // MARK: A master's requests

    /// Whether the member may answer this master. Once it has answered one, it stores nothing from a master of an
    /// earlier epoch, which is what `ConfigurationWriter` relies on.
    package static func follows(_ master: NodeID, in epoch: Epoch, _ view: View) -> Bool {
        let isPresentEpoch: Bool = epoch == view.epoch
        // The two sides of a split can have the same epoch.
        let isOnOwnSide: Bool = !view.side.excludes(master)
        let knowsNoOtherLeader: Bool = view.leader == nil || view.leader == master
        return isPresentEpoch && isOnOwnSide && knowsNoOtherLeader && !view.isLeader
    }

    package static func verdict(on document: ClusterConfiguration, from master: NodeID, _ view: View) -> Verdict {
        guard follows(master, in: document.stamp.epoch, view) else { return .refuse }
        return view.copy.isReplaced(by: document, in: view.epoch) ? .store : .keepCopy
    }

    // MARK: Fetching

    /// Call this several times a second while a master is known. If it returns true, ask that master for its version,
    /// and call `fetchEnded`.
    ///
    /// - Parameter hasUnpublishedLabels: whether the request must tell the master the member's site or vote.
    package mutating func beginsFetch(_ comparison: Comparison, hasUnpublishedLabels: Bool, nowMs: Int) -> Bool {
        guard case .waiting(let untilMs) = phase, nowMs >= untilMs else { return false }
        if comparison == .equal {
            hasCompared = true
            forbidRestart()
        }
        let mayDiffer: Bool = comparison == .different || !hasCompared
        guard mayDiffer || hasUnpublishedLabels else { return false }
        phase = .fetching
        return true
    }

    /// Returns whether the member must store the document, which is nil if the request has failed.
    package mutating func fetchEnded(_ document: ClusterConfiguration?, _ view: View, nowMs: Int) -> Bool {
        precondition(phase == .fetching, "each fetch ends once")
        phase = .waiting(untilMs: nowMs + Self.retryMs)
        hasCompared = true
        guard let document, !view.isLeader else { return false }
        // A new node learns its master's epoch only with its link.
        return view.copy.isReplaced(by: document, in: max(view.epoch, document.stamp.epoch))
    }

    // MARK: Restarting

    /// From now on, a restart is the operator's decision.
    package mutating func forbidRestart() { mayRestartUntilMs = nil }

    /// Call this after a version has been stored. Returns whether the node restarts to apply it.
    package mutating func stored(needsRestart: Bool, nowMs: Int) -> Bool {
        guard let untilMs = mayRestartUntilMs.take() else { return false }
        return needsRestart && nowMs < untilMs
    }
}
