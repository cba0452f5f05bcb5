import ClusterModel

/// The gateways that a master has admitted. Each has a slot for its sessions' IDs, for as long as it reports.
package struct GatewayLeases {
    package struct Lease: Equatable, Sendable {
        package let slot: UInt32
        /// Nil if the cluster has no secret.
        package let keyID: String?
        var renewedAtMs: Int
    }

    package private(set) var byInstance: [String: Lease] = [:]

    package init() {}

    /// Returns the silence after which a master ends a gateway's sessions. A failover takes less, so that the gateway
    /// can tell the two apart.
    package static func silenceMsMax(electionTimeoutMs: Int) -> Int { max(5000, 2 * electionTimeoutMs + 3000) }

    /// Returns the gateway's slot. Returns nil if all are taken, or if the instance belongs to another key.
    ///
    /// - Parameters:
    ///   - wanted: the slot that an earlier master has granted.
    ///   - claimed: the slots that any gateways want, which a new gateway must not take.
    ///   - start: a random number, at which the search for a free slot begins.
    package mutating func renew(
        _ instance: String,
        keyID: String?,
        wanted: UInt32?,
        claimed: @autoclosure () -> Set<UInt32>,
        start: UInt32,
        nowMs: Int
    ) -> UInt32? {
        if let lease = byInstance[instance] {
            guard lease.keyID == keyID else { return nil }
            byInstance[instance]?.renewedAtMs = nowMs
            return lease.slot
        }
        let taken: Set<UInt32> = Set(byInstance.values.map(\.slot))
        var slot: UInt32? = wanted.flatMap { taken.contains($0) ? nil : $0 }
        if slot == nil {
            let avoided: Set<UInt32> = taken.union(claimed())
            slot = (0..<SessionID.gatewaySlotCount).lazy.map { ($0 &+ start) % SessionID.gatewaySlotCount }.first {
                !avoided.contains($0)
            }
        }
        byInstance[instance] = slot.map { Lease(slot: $0, keyID: keyID, renewedAtMs: nowMs) }
        return slot
    }

    /// Returns the instances whose sessions must end, so that their locks are released.
    package mutating func expire(olderThanMs limitMs: Int, nowMs: Int) -> [String] {
        remove { nowMs - $0.renewedAtMs > limitMs }
    }

    /// Returns the instances whose sessions must end.
    package mutating func revoke(_ revoked: Set<String>) -> [String] { remove { Self.isRevoked($0.keyID, revoked) } }

    /// A key's ID begins with that of its token, and either can be revoked.
    package static func isRevoked(_ keyID: String?, _ revoked: Set<String>) -> Bool {
        keyID.map { id in revoked.contains { id.hasPrefix($0) } } ?? false
    }

    private mutating func remove(where matches: (Lease) -> Bool) -> [String] {
        let instances: [String] = byInstance.filter { matches($0.value) }.map(\.key)
        for instance in instances { byInstance[instance] = nil }
        return instances
    }
}
