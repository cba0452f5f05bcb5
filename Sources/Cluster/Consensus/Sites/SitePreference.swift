package import ClusterModel

/// Decides when a master outside the preferred site hands over.
///
/// The successor must have been current without a break for the waiting time. That time doubles with each attempt,
/// whether it fails or the role comes back, so a site that keeps failing cannot make the master flap.
package struct SitePreference: Sendable {
    private static let doublingsMax: Int = 5

    private var currentSinceMs: [NodeID: Int] = [:]
    private var attempts: (count: Int, lastMs: Int) = (0, 0)

    package init() {}

    /// Returns the node to switch over to now, if there is one.
    ///
    /// - Parameters:
    ///   - current: the voters that are healthy and keep up, the best one first. It is empty unless this node serves as
    ///     master.
    ///   - isWanted: whether this master should hand over to the node.
    package mutating func ticked(current: [NodeID], waitMs: Int, nowMs: Int, isWanted: (NodeID) -> Bool) -> NodeID? {
        currentSinceMs = Dictionary(current.map { ($0, currentSinceMs[$0] ?? nowMs) }) { first, _ in first }
        if nowMs - attempts.lastMs > waitMs << (Self.doublingsMax + 1) { attempts.count = 0 }
        let neededMs: Int = waitMs << min(attempts.count, Self.doublingsMax)
        func currentForMs(_ node: NodeID) -> Int { nowMs - (currentSinceMs[node] ?? nowMs) }
        guard let target = current.first(where: { isWanted($0) && currentForMs($0) >= neededMs })
        else { return nil }
        attempts = (attempts.count + 1, nowMs)
        currentSinceMs = [:]
        return target
    }
}
