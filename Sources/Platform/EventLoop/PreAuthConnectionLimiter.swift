/// Limits the number and lifetime of unauthenticated connections. At the limit, it evicts the oldest connection of the
/// host that has the most. A flood therefore evicts its own connections, and cannot lock out a node that authenticates
/// promptly.
package final class PreAuthConnectionLimiter {
    package enum EvictionReason { case timedOut, limitReached }

    private struct Entry {
        let id: ObjectIdentifier
        let host: PeerHost
        var timer: TimerID
        let evict: (EvictionReason) -> Void
    }

    /// The limit for connections from other nodes.
    package static let unauthenticatedLinksMax = 64
    /// The authentication timeout for connections from other nodes, and for new connections that do not count toward
    /// the client limit.
    package static let authTimeoutMs = 1000

    private let loop: EventLoop
    private let timeoutMs: Int
    /// Ordered by arrival.
    private var entries: [Entry] = []
    private var countsByHost: [PeerHost: Int] = [:]

    package init(_ loop: EventLoop, milliseconds: Int) {
        self.loop = loop
        self.timeoutMs = milliseconds
    }

    package var count: Int { entries.count }

    /// Registers a connection, evicting others to stay within `slotsMax`. On a timeout or eviction, `evict` is called
    /// once and must close the connection.
    package func register(
        _ connection: AnyObject,
        of host: PeerHost = PeerHost(bytes: []),
        slotsMax: Int,
        evict: @escaping (EvictionReason) -> Void
    ) {
        let id = ObjectIdentifier(connection)
        while entries.count >= max(1, slotsMax) {
            let most = countsByHost.values.max()
            remove(at: entries.firstIndex { countsByHost[$0.host] == most } ?? 0).evict(.limitReached)
        }
        entries.append(Entry(id: id, host: host, timer: scheduleTimeout(id), evict: evict))
        countsByHost[host, default: 0] += 1
    }

    private func scheduleTimeout(_ id: ObjectIdentifier, again: Bool = false) -> TimerID {
        let dueMs = EventLoop.nowMs() + timeoutMs
        return loop.after(milliseconds: timeoutMs) { [weak self] in
            guard let self, let index = self.entries.firstIndex(where: { $0.id == id }) else { return }
            // The timer fired late, so this node was stalled. Extend the deadline once, so that input received
            // meanwhile is processed first.
            if !again, EventLoop.nowMs() - dueMs > self.timeoutMs / 10 {
                self.entries[index].timer = self.scheduleTimeout(id, again: true)
            } else {
                self.remove(at: index).evict(.timedOut)
            }
        }
    }

    private func remove(at index: Int) -> Entry {
        let entry = entries.remove(at: index)
        loop.cancel(entry.timer)
        countsByHost[entry.host] = countsByHost[entry.host].flatMap { $0 > 1 ? $0 - 1 : nil }
        return entry
    }

    /// Unregisters a connection that has authenticated or closed.
    package func unregister(_ connection: AnyObject) {
        if let index = entries.firstIndex(where: { $0.id == ObjectIdentifier(connection) }) { _ = remove(at: index) }
    }
}
