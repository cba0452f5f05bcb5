/// Connections that have not shown yet who they are. Each has a moment for that, and when there are too many the oldest of the host
/// with the most goes first: so strangers never keep a node out that says at once what it is, and a flood pushes out its own.
package final class Doorstep {
    package enum Reason { case late, crowded }

    private struct Guest {
        let id: ObjectIdentifier
        let host: PeerHost
        var timer: TimerID
        let turnOut: (Reason) -> Void
    }

    /// Links between nodes that have not proven anything: so many at most.
    package static let unprovenMax = 64
    /// Time to show who it is, for a connection without a client's place and for a link without its proof.
    package static let proofMs = 1000

    private let loop: EventLoop
    private let milliseconds: Int
    /// In the order of their coming.
    private var guests: [Guest] = []
    private var counts: [PeerHost: Int] = [:]

    package init(_ loop: EventLoop, milliseconds: Int) {
        self.loop = loop
        self.milliseconds = milliseconds
    }

    package var count: Int { guests.count }

    /// `turnOut` is called once, unless it leaves before, and must end it. At most `placesMax` stay.
    package func enter(_ guest: AnyObject, of host: PeerHost = PeerHost(bytes: []), placesMax: Int, turnOut: @escaping (Reason) -> Void) {
        let id = ObjectIdentifier(guest)
        while guests.count >= max(1, placesMax) {
            let most = counts.values.max()
            remove(at: guests.firstIndex { counts[$0.host] == most } ?? 0).turnOut(.crowded)
        }
        guests.append(Guest(id: id, host: host, timer: timer(id), turnOut: turnOut))
        counts[host, default: 0] += 1
    }

    private func timer(_ id: ObjectIdentifier, again: Bool = false) -> TimerID {
        let dueMs = EventLoop.nowMs() + milliseconds
        return loop.after(milliseconds: milliseconds) { [weak self] in
            guard let self, let index = self.guests.firstIndex(where: { $0.id == id }) else { return }
            // It was this node that was late: what came meanwhile is heard first.
            if !again, EventLoop.nowMs() - dueMs > self.milliseconds / 10 {
                self.guests[index].timer = self.timer(id, again: true)
            } else {
                self.remove(at: index).turnOut(.late)
            }
        }
    }

    private func remove(at index: Int) -> Guest {
        let guest = guests.remove(at: index)
        loop.cancel(guest.timer)
        counts[guest.host] = counts[guest.host].flatMap { $0 > 1 ? $0 - 1 : nil }
        return guest
    }

    /// It has shown who it is, or is gone.
    package func leave(_ guest: AnyObject) {
        if let index = guests.firstIndex(where: { $0.id == ObjectIdentifier(guest) }) { _ = remove(at: index) }
    }
}
