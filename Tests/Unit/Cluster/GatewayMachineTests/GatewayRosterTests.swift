import GatewayMachine
import Testing

struct GatewayRosterTests {
    private typealias Entry = GatewayRoster.Entry

    private func entry(_ instance: String, on name: String, key: String) -> Entry {
        Entry(instance: instance, name: name, address: name, keyID: key)
    }

    /// Returns the events as text. The links of `silent` last, but were last heard in second 0.
    private func update(
        _ roster: inout GatewayRoster,
        _ linked: [Entry],
        silent: [Entry] = [],
        stopped: Set<String> = [],
        at second: Int
    ) -> [String] {
        let sightings =
            linked.map { GatewayRoster.Sighting($0, heardAtMs: second * 1000) }
            + silent.map { GatewayRoster.Sighting($0, heardAtMs: 0) }
        return roster.update(sightings, stopped: stopped, patienceMs: 5000, nowMs: second * 1000).map {
            switch $0 {
            case .vanished(let entry): "\(entry.instance) vanished"
            case .returned(let entry): "\(entry.instance) returned"
            case .stopped(let entry): "\(entry.instance) stopped"
            }
        }
    }

    @Test func `a gateway is missing until a successor comes, for which an older one with its key does not count`() {
        let (a, b, c) = (entry("a", on: "1", key: "k"), entry("b", on: "2", key: "k"), entry("c", on: "3", key: "k"))
        var roster = GatewayRoster([], nowMs: 0)
        let early = update(&roster, [a, b], at: 0) + update(&roster, [a, b], at: 1) + update(&roster, [b], at: 5)
        let late = update(&roster, [b], at: 6) + update(&roster, [b], at: 7)
        #expect(early.isEmpty && late == ["a vanished"])
        var next = GatewayRoster(roster.entries, nowMs: 10_000)
        let events = update(&next, [b], at: 15) + update(&next, [b, c], at: 16)
        #expect(events == ["a vanished", "a returned"] && next.missing.isEmpty)
        let counts = [roster.dismiss("2"), roster.dismiss("1")]
        #expect(counts == [0, 1] && roster.entries.map(\.instance) == ["b"])
    }

    @Test(arguments: 1...5) func `a restart is no loss, whenever the master changes`(change: Int) {
        let runs = ["a", "b", "c"].map { entry($0, on: "1", key: "k") }
        var roster = GatewayRoster([], nowMs: 0)
        var events = update(&roster, [runs[0]], at: 0)
        for second in 1...12 {
            if second == change { roster = GatewayRoster(roster.entries, nowMs: second * 1000) }
            let current = second < 3 ? 1 : 2
            events += update(&roster, [runs[current]], silent: second < 5 ? Array(runs[..<current]) : [], at: second)
        }
        #expect(events.isEmpty && roster.entries.map(\.instance) == ["c"])
    }

    @Test func `a dead link on the next master does not bring a replaced gateway back`() {
        let (a, b) = (entry("a", on: "1", key: "k"), entry("b", on: "1", key: "k"))
        var roster = GatewayRoster([], nowMs: 0)
        _ = update(&roster, [a], at: 0) + update(&roster, [b], at: 1)
        var next = GatewayRoster(roster.entries, nowMs: 2000)
        let events = update(&next, [b], silent: [a], at: 2) + update(&next, [b], at: 8)
        #expect(events.isEmpty && next.entries.map(\.instance) == ["b"])
    }

    @Test func `a second gateway on a machine does not hide the loss of the first from the next master`() {
        let (a, b) = (entry("a", on: "1", key: "k"), entry("b", on: "1", key: "k"))
        var roster = GatewayRoster([], nowMs: 0)
        _ = update(&roster, [a], at: 0) + update(&roster, [a, b], at: 1) + update(&roster, [a, b], at: 2)
        var next = GatewayRoster(roster.entries, nowMs: 3000)
        #expect(update(&next, [b], at: 8) == ["a vanished"])
    }

    @Test func `of the gateways that stop in order, only the last is missed`() {
        let (a, b, c) = (entry("a", on: "1", key: "k"), entry("b", on: "2", key: "l"), entry("c", on: "3", key: "m"))
        var roster = GatewayRoster([], nowMs: 0)
        let first = update(&roster, [a, b], at: 0) + update(&roster, [a, b], stopped: ["a"], at: 1)
        #expect(first == ["a stopped"] && roster.missing.isEmpty)
        _ = update(&roster, [], stopped: ["a", "b"], at: 2)
        #expect(roster.missing.map(\.instance) == ["b"])
        _ = update(&roster, [c], stopped: ["a", "b"], at: 3)
        #expect(roster.entries.map(\.instance) == ["c"])
    }
}
