package import ClusterModel
package import PeerProtocol

/// Decides from the heartbeats of all members which node a gateway takes for the master, and which links have fallen silent.
package struct MasterLocator {
    package typealias Heartbeat = GatewayMessage.Heartbeat

    private struct Link {
        /// Nil until the first one arrives.
        var heartbeat: Heartbeat?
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

    package private(set) var master: NodeAddress?
    package private(set) var isRevoked: Bool = false
    private var links: [NodeAddress: Link] = [:]
    /// The reason why the last link to each address has ended, until another one works.
    private var failures: [NodeAddress: String] = [:]

    package init() {}

    package var mastersHeartbeat: Heartbeat? { master.flatMap { links[$0]?.heartbeat } }
    package var reachableCount: Int { links.values.count { $0.heartbeat != nil } }

    package mutating func dialed(_ address: NodeAddress) { links[address] = Link() }

    package mutating func received(_ heartbeat: Heartbeat, from address: NodeAddress) {
        links[address] = Link(heartbeat: heartbeat)
        failures[address] = nil
        if heartbeat.slot != nil { isRevoked = false }
        chooseMaster()
    }

    /// - Parameter reason: a phrase that follows the address, or nil if the address is no longer used.
    package mutating func linkEnded(_ address: NodeAddress, reason: String?) {
        links[address] = nil
        failures[address] = reason
        chooseMaster()
    }

    package mutating func keyRevoked() { isRevoked = true }

    /// Returns the links that the caller must end. It must not count a time in which the gateway itself did not run.
    package mutating func timePassed(milliseconds: Int) -> [NodeAddress] {
        for address in links.keys { links[address]?.silentMs += milliseconds }
        return links.filter { $0.value.silentMs > $0.value.silentMsMax }.map(\.key)
    }

    /// A deposed master may not know of its successor yet, so its claim does not count once any node does.
    private mutating func chooseMaster() {
        let epoch: UInt64? = links.values.compactMap { $0.heartbeat?.knowsMaster == true ? $0.heartbeat?.epoch : nil }.max()
        let claimants: [NodeAddress] = links.filter { $0.value.heartbeat?.slot != nil && $0.value.heartbeat?.epoch == epoch }.map(\.key)
        // One node may be known under two addresses.
        if !claimants.contains(where: { $0 == master }) { master = claimants.first }
    }

    /// The cause for an application's error message.
    package var noMasterReason: String {
        if isRevoked { return "the key of this gateway was revoked; give it a new one with ddbnode join --gateway --force" }
        let listed: [String] = failures.map { "\($0.key) \($0.value)" }.sorted()
        let summary: String =
            reachableCount == 0
            ? "this gateway reaches no node"
            : links.values.contains { $0.heartbeat?.knowsMaster == true } ? "no master has admitted this gateway" : "the cluster has no master now"
        return ([summary] + listed.prefix(Self.listedFailuresMax)).joined(separator: "; ")
    }
}
