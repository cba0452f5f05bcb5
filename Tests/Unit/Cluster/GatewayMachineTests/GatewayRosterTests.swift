import GatewayMachine
import Testing

struct GatewayRosterTests {
    private typealias Entry = GatewayRoster.Entry

    private func entry(_ instance: String, on name: String, key: String) -> Entry {
        Entry(instance: instance, name: name, address: name, keyID: key)
    }

    private func update(_ roster: inout GatewayRoster, _ linked: [Entry], stopped: Set<String> = [], at second: Int)
        -> [GatewayRoster.Event]
    {
        let sightings = linked.map { GatewayRoster.Sighting($0, heardAtMs: second * 1000) }
        return roster.update(sightings, stopped: stopped, patienceMs: 5000, nowMs: second * 1000)
    }

    @Test func `a gateway is missing until a successor comes, for which an older one with its key does not count`() {
        let (a, b, c) = (entry("a", on: "1", key: "k"), entry("b", on: "2", key: "k"), entry("c", on: "3", key: "k"))
        var roster = GatewayRoster([], nowMs: 0)
        let early = update(&roster, [a, b], at: 0) + update(&roster, [a, b], at: 1) + update(&roster, [b], at: 5)
        let late = update(&roster, [b], at: 6) + update(&roster, [b], at: 7)
        #expect(early.isEmpty && late == [.vanished(a)])
        var next = GatewayRoster(roster.entries, nowMs: 10_000)
        let events = update(&next, [b], at: 15) + update(&next, [b, c], at: 16)
        #expect(events == [.vanished(a), .returned(a)] && next.missing.isEmpty)
        let counts = [roster.dismiss("2"), roster.dismiss("1")]
        #expect(counts == [0, 1] && roster.entries == [b])
    }

    @Test func `of the gateways that stop in order, only the last is missed`() {
        let (a, b, c) = (entry("a", on: "1", key: "k"), entry("b", on: "2", key: "l"), entry("c", on: "3", key: "m"))
        var roster = GatewayRoster([], nowMs: 0)
        let first = update(&roster, [a, b], at: 0) + update(&roster, [a, b], stopped: ["a"], at: 1)
        #expect(first == [.stopped(a)] && roster.missing.isEmpty)
        _ = update(&roster, [], stopped: ["a", "b"], at: 2)
        #expect(roster.missing.map(\.instance) == ["b"])
        _ = update(&roster, [c], stopped: ["a", "b"], at: 3)
        #expect(roster.entries == [c])
    }
}
