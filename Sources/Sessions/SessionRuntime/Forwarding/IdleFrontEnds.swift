import Authentication
import ClusterModel
import EventLoop
import NodeConfig

/// On the master: the connections of one loop that are between two forwarded sessions. They take no client slot.
final class IdleFrontEnds {
    private static let countMax: Int = 1024
    /// The sender closes an idle connection first, so that it does not begin a session on one that is closing.
    private static let idleMsMax: Int = 2 * MasterConnections.idleMsMax

    private let environment: SessionEnvironment
    private var entries: [ObjectIdentifier: (frontEnd: ForwardedFrontEnd, sinceMs: Int)] = [:]

    init(_ environment: SessionEnvironment) { self.environment = environment }

    /// Returns false if there is no room. These connections use only the descriptors that clients leave unused.
    func add(_ frontEnd: ForwardedFrontEnd) -> Bool {
        let slots: ClientSlots = environment.sharedState.slots
        guard
            entries.count
                < min(Self.countMax, (environment.settings.limits.connectionsMax - slots.clientCount) / slots.loopCount)
        else {
            return false
        }
        entries[ObjectIdentifier(frontEnd)] = (frontEnd, EventLoop.nowMs())
        return true
    }

    func remove(_ frontEnd: ForwardedFrontEnd) { entries[ObjectIdentifier(frontEnd)] = nil }

    /// Call this once a second.
    func sweep() {
        let isNeeded: Bool = environment.role == .master && !environment.sharedState.lacksDescriptors
        for entry in Array(entries.values) where !isNeeded || EventLoop.nowMs() - entry.sinceMs > Self.idleMsMax {
            entry.frontEnd.close()
        }
    }
}
