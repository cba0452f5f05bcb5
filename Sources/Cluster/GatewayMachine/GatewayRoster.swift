/// The gateways that a cluster expects, so that one that vanishes is noticed.
///
/// Each run of a gateway has a new instance. So a new one succeeds a missing one that has its key, or its name and its
/// address, provided that it has arrived after that one was last heard. The entries hold that order as numbers, because
/// the master may change between the arrival and the moment at which the missing one's link ends.
package struct GatewayRoster: Sendable {
    package struct Entry: Equatable, Codable, Sendable {
        package let instance: String
        package let name: String
        package let address: String
        /// It is empty if the cluster has no secret.
        package let keyID: String
        /// Whether it has stopped in order, and has left the cluster without a gateway.
        package var wasLast: Bool = false
        /// Arrivals are numbered in their order. It is nil once the gateway has succeeded another.
        fileprivate var arrival: Int?
        /// The latest arrival when the gateway was last heard.
        fileprivate var heardAfterArrival: Int = 0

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
        var events: [Event] = running.compactMap { recordHearing($0) }
        for sighting in running { recordArrival(sighting) }
        let linked: Set<String> = Set(running.map(\.entry.instance))
        for entry in entries where !linked.contains(entry.instance) {
            let presence: Presence = presences[entry.instance] ?? Presence()
            if stopped.contains(entry.instance), !entry.wasLast {
                events.append(.stopped(entry))
                recordStop(of: entry, isLast: linked.isEmpty)
            } else if entry.wasLast ? !linked.isEmpty : takeSuccessor(of: entry) {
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

    private var latestArrival: Int { entries.map(\.heardAfterArrival).max() ?? 0 }

    private mutating func recordHearing(_ sighting: Sighting) -> Event? {
        let instance: String = sighting.entry.instance
        guard let index = entries.firstIndex(where: { $0.instance == instance }) else { return nil }
        let presence: Presence = presences[instance] ?? Presence()
        // A dead gateway's link lasts for some seconds, also on a new master.
        let lastHeardAtMs: Int = presence.heardAtMs ?? beganAtMs
        guard sighting.heardAtMs > lastHeardAtMs else { return nil }
        entries[index].heardAfterArrival = latestArrival
        presences[instance] = Presence(heardAtMs: sighting.heardAtMs)
        return presence.isMissing ? .returned(entries[index]) : nil
    }

    private mutating func recordArrival(_ sighting: Sighting) {
        var entry: Entry = sighting.entry
        let isListed: Bool = entries.contains { $0.instance == entry.instance }
        // The former master may have seen an earlier link end, and may have replaced its gateway.
        guard !isListed, sighting.heardAtMs >= beganAtMs, entries.count < Self.entriesMax else { return }
        entry.heardAfterArrival = latestArrival + 1
        entry.arrival = entry.heardAfterArrival
        entries.append(entry)
        presences[entry.instance] = Presence(heardAtMs: sighting.heardAtMs)
    }

    private mutating func recordStop(of entry: Entry, isLast: Bool) {
        remove { $0.instance == entry.instance || $0.wasLast }
        guard isLast else { return }
        var last: Entry = entry
        last.wasLast = true
        entries.append(last)
    }

    private mutating func takeSuccessor(of entry: Entry) -> Bool {
        let newer: [Entry] = entries.filter { $0.arrival.map { $0 > entry.heardAfterArrival } == true }
        let successor: Entry? =
            newer.first(where: entry.hasMachine) ?? newer.first { !$0.keyID.isEmpty && $0.keyID == entry.keyID }
        guard let index = successor.flatMap(entries.firstIndex) else { return false }
        entries[index].arrival = nil
        return true
    }
}
