package import ClusterModel

/// The single writer of the cluster's configuration, on the master of one epoch.
///
///     reading ──a majority's copies──► idle ──propose()──► checking ──no refusal──► replicating
///                                       ▲                                               │
///                                       └───────────── stored on a quorum ──────────────┘
///
/// - A member answers only the master of its present epoch. So after a majority has been read, no former master can
///   complete a change, and the latest of those copies has every change that one has completed.
/// - Nothing is stored before a quorum has accepted the change, so one that fails never spreads. If the quorum is lost
///   between the two steps, the outcome is `unknown`, as with any commit.
package struct ConfigurationWriter: Sendable {
    package struct Proposal: Equatable, Sendable {
        package let id: Int
        /// Nil removes a key's value.
        package let values: [String: String?]
        package let record: [ClusterConfiguration.Change]

        package init(id: Int, values: [String: String?], record: [ClusterConfiguration.Change] = []) {
            self.id = id
            self.values = values
            self.record = record
        }
    }

    /// A member that does not answer, or cannot store the document, abstains.
    package enum Verdict: Sendable { case accepts, abstains, refuses }

    /// Only `stored` and `unknown` have changed anything.
    package enum Outcome: Equatable, Sendable {
        case stored(revision: Int)
        case refused(by: NodeID)
        case noQuorum, notStoredLocally, tooLarge, deposed, unknown
    }

    package enum Action: Equatable, Sendable {
        /// Ask the member for its copy, or send it this one. Then call `answered`.
        case read(NodeID), send(NodeID, ClusterConfiguration)
        /// Have the member, which may be this node, validate the proposal. Then call `checked`.
        case check(NodeID, Proposal)
        /// Store the document on this node, and call `storeEnded` before any other event.
        case store(ClusterConfiguration)
        case answer(proposal: Int, Outcome)
    }

    package struct View: Sendable {
        let members: MemberSet
        let nowMs: Int

        package init(_ members: MemberSet, nowMs: Int) {
            self.members = members
            self.nowMs = nowMs
        }
    }

    private enum Phase: Equatable {
        case reading, idle
        case checking(Proposal, waiting: Set<NodeID>, accepted: Set<NodeID>)
        case replicating(proposal: Int, revision: Int, deadlineMs: Int)
    }

    private struct Peer {
        /// Nil until the member has answered.
        var stamp: ClusterConfiguration.Stamp?
        var isBeingAsked: Bool = false
        /// Nil unless the last request has failed.
        var retryAtMs: Int?
    }

    /// The time for which a proposal waits for the reading, and then for a quorum.
    package static let timeoutMs: Int = 10_000
    private static let retryMs: Int = 1000

    package let epoch: Epoch
    private let own: NodeID
    /// The version that this node has stored.
    package private(set) var document: ClusterConfiguration
    /// The contents of the next version.
    private var draft: ClusterConfiguration
    private var storing: ClusterConfiguration?
    private var storeRetryAtMs: Int = .min
    /// The first version with the entries of `document`.
    private var entriesStamp: ClusterConfiguration.Stamp?
    /// The stamp of the copy on which this master has built, while a member that was not read may still have a later
    /// one.
    private var doubtedBase: ClusterConfiguration.Stamp?
    private var phase: Phase = .reading
    private var peers: [NodeID: Peer] = [:]
    private var queue: [(proposal: Proposal, deadlineMs: Int)] = []

    package init(own: NodeID, epoch: Epoch, document: ClusterConfiguration) {
        self.own = own
        self.epoch = epoch
        self.document = document
        draft = document
        doubtedBase = document.stamp
    }

    /// Whether `document` is the cluster's.
    package var isReady: Bool { entriesStamp != nil }

    package var queuedCount: Int { queue.count }

    /// The voters may change only while this is true. Two changes could otherwise leave a majority without the latest
    /// entries.
    package func isOnQuorum(of members: MemberSet) -> Bool {
        guard let entriesStamp else { return members.voters.count < 3 }
        return isQuorum(
            peers.filter { $0.value.stamp.map { $0.epoch == epoch && $0 >= entriesStamp } == true }.keys,
            members
        )
    }

    /// Fewer than three voters have no other master than the one that an operator has chosen.
    private func isQuorum(_ others: some Sequence<NodeID>, _ members: MemberSet) -> Bool {
        members.voters.count < 3 || members.isMajority(Set(others).union([own]))
    }

    // MARK: Events

    package mutating func propose(_ proposal: Proposal, _ view: View) -> [Action] {
        queue.append((proposal, view.nowMs + Self.timeoutMs))
        return advance(view)
    }

    /// Makes a change that needs no validation and no answer. It is dropped during the reading.
    package mutating func amend(_ view: View, _ change: (ClusterConfiguration) -> ClusterConfiguration) -> [Action] {
        if isReady {
            let new: ClusterConfiguration = change(draft)
            if new.isWithinLimits { draft = new }
        }
        return advance(view)
    }

    package mutating func checked(by node: NodeID, proposal id: Int, _ verdict: Verdict, _ view: View) -> [Action] {
        guard case .checking(let proposal, var waiting, let accepted) = phase, proposal.id == id,
            waiting.remove(node) != nil
        else { return [] }
        guard verdict != .refuses else { return finish(id, .refused(by: node)) + advance(view) }
        phase = .checking(proposal, waiting: waiting, accepted: accepted.union(verdict == .accepts ? [node] : []))
        return advance(view)
    }

    /// - Parameter copy: the member's copy after the request, or nil if the request has failed.
    package mutating func answered(by node: NodeID, copy: ClusterConfiguration?, _ view: View) -> [Action] {
        peers[node] = Peer(
            stamp: copy?.stamp ?? peers[node]?.stamp,
            retryAtMs: copy == nil ? view.nowMs + Self.retryMs : nil
        )
        if let copy { examine(copy) }
        return advance(view)
    }

    /// A member has shown its copy without being asked.
    package mutating func received(_ copy: ClusterConfiguration, from node: NodeID, _ view: View) -> [Action] {
        if peers[node]?.retryAtMs != nil { peers[node]?.retryAtMs = view.nowMs }
        examine(copy)
        return advance(view)
    }

    package mutating func storeEnded(succeeded: Bool, _ view: View) -> [Action] {
        guard let new = storing.take() else { return [] }
        guard succeeded else {
            storeRetryAtMs = view.nowMs + Self.retryMs
            if isReady { draft = document }
            guard case .replicating(let id, let revision, _) = phase, revision > document.revision else { return [] }
            return finish(id, .notStoredLocally) + advance(view)
        }
        if !isReady || new.entries != document.entries { entriesStamp = new.stamp }
        document = new
        draft = new
        return advance(view)
    }

    /// This node no longer leads the epoch.
    package mutating func resign() -> [Action] {
        defer {
            queue = []
            phase = .idle
        }
        let waiting: [Action] = queue.map { .answer(proposal: $0.proposal.id, .deposed) }
        switch phase {
        case .reading, .idle: return waiting
        case .checking(let proposal, _, _): return [.answer(proposal: proposal.id, .deposed)] + waiting
        case .replicating(let id, _, _): return [.answer(proposal: id, .unknown)] + waiting
        }
    }

    // MARK: Decisions

    private mutating func examine(_ copy: ClusterConfiguration) {
        if !copy.isStamped {
            // The copy comes from release 0.3.0, where any node may have had the only copy of a change.
            let merged: ClusterConfiguration = draft.merging(copy)
            if merged.isWithinLimits { draft = merged }
        } else if let doubtedBase, copy.stamp > doubtedBase, !isReady || copy.stamp.epoch < epoch {
            let unstamped: ClusterConfiguration? = draft.isStamped ? nil : draft
            self.doubtedBase = copy.stamp
            draft = unstamped.map(copy.merging) ?? copy
        } else if isReady, copy.stamp.epoch == epoch, copy.stamp >= document.stamp, copy != document {
            // The other side of a split has had the same epoch, or this node has lost its file.
            draft.stamp = ClusterConfiguration.Stamp(epoch: epoch, version: copy.stamp.version + 1)
        }
    }

    /// Call this several times a second.
    package mutating func advance(_ view: View) -> [Action] {
        guard storing == nil else { return [] }
        let others: [NodeID] = view.members.members.map(\.id).filter { $0 != own }
        var actions: [Action] = []
        if phase == .reading { finishReading(others, view.members) }
        if case .checking(let proposal, [], let accepted) = phase { actions += commit(proposal, accepted, view) }
        if phase != .reading, !isReady || draft != document, view.nowMs >= storeRetryAtMs {
            draft.stamp = ClusterConfiguration.Stamp(
                epoch: epoch,
                version: max(draft.stamp.version, document.stamp.version) + 1
            )
            storing = draft
            return actions + [.store(draft)]
        }
        if case .replicating(let id, let revision, let deadlineMs) = phase {
            if isOnQuorum(of: view.members) {
                actions += finish(id, .stored(revision: revision))
            } else if view.nowMs >= deadlineMs {
                actions += finish(id, .unknown)
            }
        }
        if phase == .idle, isReady, !queue.isEmpty {
            let proposal: Proposal = queue.removeFirst().proposal
            phase = .checking(proposal, waiting: Set(others + [own]), accepted: [])
            actions += ([own] + others).map { .check($0, proposal) }
        }
        while !isReady, let first = queue.first, view.nowMs >= first.deadlineMs {
            actions.append(
                .answer(proposal: queue.removeFirst().proposal.id, phase == .reading ? .noQuorum : .notStoredLocally)
            )
        }
        return actions + others.compactMap { contact($0, nowMs: view.nowMs) }
    }

    /// A node that has lost its file hears every member out, so that it does not take an outdated copy.
    private mutating func finishReading(_ others: [NodeID], _ members: MemberSet) {
        let read: [NodeID] = others.filter { peers[$0]?.stamp != nil }
        let hasMajority: Bool = members.isMajority(Set(read + [own]))
        let hasAskedAll: Bool = others.allSatisfy { read.contains($0) || peers[$0]?.retryAtMs != nil }
        guard hasMajority && document.isStamped || hasAskedAll && isQuorum(read, members) else { return }
        phase = .idle
        if hasMajority { doubtedBase = nil }
    }

    private mutating func commit(_ proposal: Proposal, _ accepted: Set<NodeID>, _ view: View) -> [Action] {
        let new: ClusterConfiguration = draft.setting(proposal.values).recording(proposal.record)
        guard accepted.contains(own) else { return finish(proposal.id, .notStoredLocally) }
        guard isQuorum(accepted, view.members) else { return finish(proposal.id, .noQuorum) }
        guard new.isWithinLimits else { return finish(proposal.id, .tooLarge) }
        draft = new
        doubtedBase = nil
        storeRetryAtMs = .min
        phase = .replicating(proposal: proposal.id, revision: new.revision, deadlineMs: view.nowMs + Self.timeoutMs)
        return []
    }

    private mutating func finish(_ proposal: Int, _ outcome: Outcome) -> [Action] {
        phase = .idle
        return [.answer(proposal: proposal, outcome)]
    }

    private mutating func contact(_ node: NodeID, nowMs: Int) -> Action? {
        let peer: Peer = peers[node] ?? Peer()
        let mustRead: Bool = peer.stamp == nil && doubtedBase != nil
        let mustSend: Bool = isReady && peer.stamp != document.stamp
        let awaitsRetry: Bool = peer.retryAtMs.map { nowMs < $0 } ?? false
        guard !peer.isBeingAsked, !awaitsRetry, mustRead || mustSend else { return nil }
        peers[node, default: Peer()].isBeingAsked = true
        return mustRead ? .read(node) : .send(node, document)
    }
}
