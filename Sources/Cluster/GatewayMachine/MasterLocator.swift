package import ClusterModel
package import PeerProtocol

/// Decides from the heartbeats of all members which node a gateway takes for the master, and which links have fallen
/// silent.
package struct MasterLocator {
    package typealias Heartbeat = GatewayMessage.Heartbeat

    private struct Link {
        /// Both are nil until the first heartbeat arrives.
        var heartbeat: Heartbeat?
        var statement: MasterHistory.Statement?
        var silentMs: Int = 0

        var silentMsMax: Int {
            guard let heartbeat else { return MasterLocator.greetingTimeoutMs }
            return heartbeat.slot == nil ? MasterLocator.memberTimeoutMs : heartbeat.electionTimeoutMs
        }
    }

    /// The interval of the gateway's reports, and the longest of any node's heartbeats.
    package static let reportIntervalMs: Int = 1000
    private static let greetingTimeoutMs: Int = 3000
    private static let memberTimeoutMs: Int = 5000
    private static let listedFailuresMax: Int = 3
    private static let surveyMsMax: Int = 1500

    package private(set) var master: NodeAddress?
    package private(set) var isRevoked: Bool = false
    private var links: [NodeAddress: Link] = [:]
    /// The reason why the last link to each address has ended, until another one works.
    private var failures: [NodeAddress: String] = [:]
    /// The caller stores this for its next start.
    package private(set) var history: MasterHistory
    /// After a time without any link, the first node to answer may belong to a side that has been replaced. So the
    /// others get a moment too.
    private var survey: (answered: Set<NodeAddress>, elapsedMs: Int)?
    private var formerMaster: MasterHistory.Statement?
    /// A forced master, and the excluded one to which it will give way when they meet.
    private var rivals: (forced: NodeAddress, excluded: NodeAddress)?

    package init(_ history: MasterHistory = MasterHistory()) { self.history = history }

    /// Whether the gateway knows that the last master that it followed has a successor.
    package var isFormerMasterReplaced: Bool { master == nil && formerMaster.flatMap(history.objection) != nil }

    package var mastersHeartbeat: Heartbeat? { master.flatMap { links[$0]?.heartbeat } }
    package var reachableCount: Int { links.values.count { $0.heartbeat != nil } }

    package mutating func dialed(_ address: NodeAddress) { links[address] = Link() }

    /// - Parameter members: the UUIDs in the node's member list.
    package mutating func received(
        _ heartbeat: Heartbeat,
        _ standing: GatewayMessage.Standing,
        members: Set<String>,
        from address: NodeAddress
    ) {
        if reachableCount == 0 { survey = ([], 0) }
        survey?.answered.insert(address)
        links[address] = Link(
            heartbeat: heartbeat,
            statement: MasterHistory.Statement(standing: standing, heartbeat: heartbeat, members: members)
        )
        failures[address] = nil
        if heartbeat.slot != nil { isRevoked = false }
        chooseMaster()
    }

    /// - Parameter reason: a phrase that follows the address, or nil if the address is no longer used.
    package mutating func linkEnded(_ address: NodeAddress, reason: String?) {
        links[address] = nil
        failures[address] = reason
        survey?.answered.insert(address)
        chooseMaster()
    }

    package mutating func keyRevoked() { isRevoked = true }

    /// Returns the links that the caller must end. It must not count a time in which the gateway itself did not run.
    package mutating func timePassed(milliseconds: Int) -> [NodeAddress] {
        for address in links.keys { links[address]?.silentMs += milliseconds }
        survey?.elapsedMs += milliseconds
        if survey != nil { chooseMaster() }
        return links.filter { $0.value.silentMs > $0.value.silentMsMax }.map(\.key)
    }

    /// A deposed master may not know of its successor yet, so its claim does not count once any node does.
    private mutating func chooseMaster() {
        rivals = nil
        for node in links.values.compactMap(\.statement) { history.record(node, isFollowed: false) }
        if let survey, survey.elapsedMs < Self.surveyMsMax,
            !survey.answered.isSuperset(of: Set(links.keys).union(failures.keys))
        {
            return master = nil
        }
        survey = nil
        var informed: [NodeAddress: Link] = links.filter {
            $0.value.heartbeat?.knowsMaster == true && $0.value.statement.flatMap(history.objection) == nil
        }
        let known: [NodeAddress: Link] = informed.filter { $0.value.statement.map(history.concerns) == true }
        if !known.isEmpty { informed = known }
        let epoch: UInt64? = informed.values.compactMap { $0.heartbeat?.epoch }.max()
        let claimants: [NodeAddress] = informed.filter {
            $0.value.heartbeat?.slot != nil && $0.value.heartbeat?.epoch == epoch
        }.map(\.key)
        // One node may be known under two addresses.
        if !claimants.contains(where: { $0 == master }) { master = claimants.first }
        guard let master else { return }
        if let excluded = unbrokenRival(of: master) {
            rivals = (master, excluded)
            self.master = nil
            return
        }
        formerMaster = links[master]?.statement
        if let formerMaster { history.record(formerMaster, isFollowed: true) }
    }

    /// Returns an excluded master that has served since before the forced promotion. It would discard the writes of the
    /// forced one.
    private func unbrokenRival(of forced: NodeAddress) -> NodeAddress? {
        guard let own = links[forced]?.statement?.standing, own.mayGiveWay, let promotion = own.promotion else {
            return nil
        }
        return links.first { _, link in
            guard link.heartbeat?.slot != nil, let other = link.statement, history.concerns(other),
                !own.removed.contains(other.standing.uuid)
            else { return false }
            let servedBeforePromotion: Bool = other.standing.servesSinceUnixMs.map { $0 < promotion.atUnixMs } ?? false
            return other.standing.promotion != promotion && servedBeforePromotion
        }?.key
    }

    /// The cause for an application's error message.
    package var noMasterReason: String {
        if isRevoked {
            return "the key of this gateway was revoked; give it a new one with ddbnode join --gateway --force"
        }
        if let rivals {
            return
                """
                there are two masters, because \(rivals.forced) was promoted by force while \(rivals.excluded) kept \
                serving; reconnect them, or stop one
                """
        }
        let replaced: [String] = links.compactMap { address, link in
            link.heartbeat?.slot == nil
                ? nil : link.statement.flatMap(history.objection).map { "\(address) claims to be master, but \($0)" }
        }
        let summary: String =
            reachableCount == 0
            ? "this gateway reaches no node"
            : !replaced.isEmpty
                ? "this gateway does not reach the latest master that its file gateway.master records"
                : links.values.contains { $0.heartbeat?.knowsMaster == true }
                    ? "no master has admitted this gateway" : "the cluster has no master now"
        let listed: [String] = replaced.sorted() + failures.map { "\($0.key) \($0.value)" }.sorted()
        return ([summary] + listed.prefix(Self.listedFailuresMax)).joined(separator: "; ")
    }
}
