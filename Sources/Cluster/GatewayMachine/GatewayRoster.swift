/// The gateways that a cluster expects, so that one that vanishes is noticed.
///
/// Each run of a gateway has a new instance. So a new one succeeds a missing one that has its key, or its name and its
/// address, provided that it has arrived after that one was last heard.
package struct GatewayRoster: Sendable {
    package struct Entry: Equatable, Codable, Sendable {
        package let instance: String
        package let name: String
        package let address: String
        /// It is empty if the cluster has no secret.
        package let keyID: String
        /// Whether it has stopped in order, and has left the cluster without a gateway.
        package var wasLast: Bool = false

        package init(instance: String, name: String, address: String, keyID: String) {
            self.instance = instance
            self.name = name
            self.address = address
            self.keyID = keyID
        }

        fileprivate func hasMachine(of other: Entry) -> Bool { name == other.name && address == other.address }
    }

    package struct Sighting: Sendable {
        package let entry: Entry
        package let heardAtMs: Int

        package init(_ entry: Entry, heardAtMs: Int) {
            self.entry = entry
            self.heardAtMs = heardAtMs
        }
    }

    package enum Event: Equatable, Sendable { case vanished(Entry), returned(Entry), stopped(Entry) }

    private struct Presence {
        /// It is nil if only a former master has heard the gateway.
        var heardAtMs: Int?
        /// It is set while the gateway is new, and has succeeded no other.
        var arrivedAtMs: Int?
        var isMissing: Bool = false
    }

    /// The roster must fit into the cluster's configuration.
    private static let entriesMax: Int = 256

    package private(set) var entries: [Entry]
    private var presences: [String: Presence] = [:]
    private let beganAtMs: Int

    /// - Parameter entries: those of the former master.
    package init(_ entries: [Entry], nowMs: Int) {
        self.entries = entries
        beganAtMs = nowMs
    }

    package var missing: [Entry] { entries.filter { $0.wasLast || presences[$0.instance]?.isMissing == true } }

    /// - Parameters:
    ///   - stopped: the instances that have said that they stop.
    ///   - patienceMs: the silence after which a gateway is missing.
    package mutating func update(_ sightings: [Sighting], stopped: Set<String>, patienceMs: Int, nowMs: Int) -> [Event]
    {
        let running: [Sighting] = sightings.filter { !stopped.contains($0.entry.instance) }
        var events: [Event] = running.compactMap { record($0, nowMs: nowMs) }
        let linked: Set<String> = Set(running.map(\.entry.instance))
        for entry in entries where !linked.contains(entry.instance) {
            let presence: Presence = presences[entry.instance] ?? Presence()
            if stopped.contains(entry.instance), !entry.wasLast {
                events.append(.stopped(entry))
                recordStop(of: entry, isLast: linked.isEmpty)
            } else if entry.wasLast ? !linked.isEmpty : takeSuccessor(of: entry, among: running) {
                if presence.isMissing { events.append(.returned(entry)) }
                remove { $0.instance == entry.instance }
            } else if !entry.wasLast, !presence.isMissing, nowMs - (presence.heardAtMs ?? beganAtMs) >= patienceMs {
                presences[entry.instance, default: presence].isMissing = true
                events.append(.vanished(entry))
            }
        }
        return events
    }

    /// Forgets the missing gateways with this name, address or key, or else all. Returns their number.
    package mutating func dismiss(_ word: String?) -> Int {
        let dismissed: [Entry] = missing.filter { entry in
            word.map { [entry.name, entry.address, entry.keyID].contains($0) } ?? true
        }
        remove(where: dismissed.contains)
        return dismissed.count
    }

    package mutating func remove(where matches: (Entry) -> Bool) {
        for entry in entries where matches(entry) { presences[entry.instance] = nil }
        entries.removeAll(where: matches)
    }

    private mutating func record(_ sighting: Sighting, nowMs: Int) -> Event? {
        let instance: String = sighting.entry.instance
        if !entries.contains(where: { $0.instance == instance }) {
            guard entries.count < Self.entriesMax else { return nil }
            entries.append(sighting.entry)
            presences[instance] = Presence(arrivedAtMs: nowMs)
        }
        let wasMissing: Bool = presences[instance]?.isMissing == true
        presences[instance, default: Presence()].heardAtMs = sighting.heardAtMs
        presences[instance]?.isMissing = false
        return wasMissing ? .returned(sighting.entry) : nil
    }

    private mutating func recordStop(of entry: Entry, isLast: Bool) {
        remove { $0.instance == entry.instance || $0.wasLast }
        guard isLast else { return }
        var last: Entry = entry
        last.wasLast = true
        entries.append(last)
    }

    private mutating func takeSuccessor(of entry: Entry, among running: [Sighting]) -> Bool {
        let heardAtMs: Int = presences[entry.instance]?.heardAtMs ?? .min
        let newer: [Entry] = running.map(\.entry).filter {
            presences[$0.instance]?.arrivedAtMs.map { $0 >= heardAtMs } == true
        }
        let successor: Entry? =
            newer.first(where: entry.hasMachine) ?? newer.first { !$0.keyID.isEmpty && $0.keyID == entry.keyID }
        guard let successor else { return false }
        presences[successor.instance]?.arrivedAtMs = nil
        return true
    }
}
