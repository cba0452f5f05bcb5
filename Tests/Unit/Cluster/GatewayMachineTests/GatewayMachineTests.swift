import ClusterModel
import GatewayMachine
import JSONCoding
import PeerProtocol
import Testing

@Suite struct GatewayMachineTests {
    private let nodes = (1...3).map { NodeAddress(host: "db\($0)", port: 7001) }

    private func beat(_ epoch: UInt64, isMaster: Bool = false, knowsMaster: Bool = true) -> GatewayMessage.Heartbeat {
        GatewayMessage.Heartbeat(
            epoch: epoch,
            knowsMaster: knowsMaster,
            electionTimeoutMs: 1000,
            slot: isMaster ? 5 : nil
        )
    }

    @Test func `a master counts until a node knows its successor, but not against a mere candidate`() {
        var locator = MasterLocator()
        locator.received(beat(1, isMaster: true), from: nodes[0])
        locator.received(beat(2, knowsMaster: false), from: nodes[1])
        #expect(locator.master == nodes[0])
        locator.received(beat(2), from: nodes[2])
        locator.received(beat(1, isMaster: true), from: nodes[0])
        #expect(locator.master == nil)
        locator.received(beat(2, isMaster: true), from: nodes[1])
        #expect(locator.master == nodes[1])
    }

    @Test func `a master is silent after an election timeout, and a slave later`() {
        var locator = MasterLocator()
        locator.received(beat(1, isMaster: true), from: nodes[0])
        locator.received(beat(1), from: nodes[1])
        #expect(locator.timePassed(milliseconds: 1000) == [])
        #expect(locator.timePassed(milliseconds: 50) == [nodes[0]])
        locator.linkEnded(nodes[0], reason: "does not answer")
        #expect(locator.master == nil && locator.noMasterReason.contains("db1:7001 does not answer"))
    }

    private func standing(_ node: Int, forcedAt: Int? = nil, undone: UInt32? = nil, removed: Set<String> = [])
        -> GatewayMessage.Standing
    {
        GatewayMessage.Standing(
            uuid: "u\(node)",
            promotion: forcedAt.map { GatewayMessage.Promotion(id: UInt32($0), atUnixMs: $0) },
            undonePromotionID: undone,
            removed: removed
        )
    }

    /// Returns a gateway that has followed this master, and has been restarted since.
    private func restarted(after heartbeat: GatewayMessage.Heartbeat, _ standing: GatewayMessage.Standing)
        -> MasterLocator
    {
        var locator = MasterLocator()
        locator.received(heartbeat, standing, from: nodes[2])
        #expect(locator.master == nodes[2] && MasterHistory(text: locator.history.text) == locator.history)
        return MasterLocator(MasterHistory(text: locator.history.text))
    }

    @Test func `a replaced master stays replaced when its successor is out of reach`() {
        var locator = restarted(after: beat(2, isMaster: true), standing(2))
        locator.received(beat(1, isMaster: true), standing(0), from: nodes[0])
        #expect(
            locator.master == nil
                && locator.noMasterReason.contains(
                    "db1:7001 claims to be master, but has not heard of the master of epoch 2"
                )
        )
        locator.received(beat(3, isMaster: true), standing(0), from: nodes[0])
        #expect(locator.master == nodes[0] && !locator.isFormerMasterReplaced)
        locator.received(beat(4), standing(1), from: nodes[1])
        #expect(locator.master == nil && locator.isFormerMasterReplaced)
    }

    @Test func `a forced master prevails over any epoch of the other side until it has lost`() {
        var locator = restarted(after: beat(7, isMaster: true), standing(2))
        locator.received(beat(2, isMaster: true), standing(1, forcedAt: 100), from: nodes[1])
        locator.received(beat(9, isMaster: true), standing(0), from: nodes[0])
        #expect(locator.master == nodes[1])
        locator.linkEnded(nodes[1], reason: "does not answer")
        #expect(locator.master == nil && locator.noMasterReason.contains("excluded by a forced promotion"))
        locator.received(beat(2), standing(2, forcedAt: 100), from: nodes[2])
        locator.received(beat(2, knowsMaster: false), standing(1, undone: 100), from: nodes[1])
        locator.received(beat(9, isMaster: true), standing(0), from: nodes[0])
        #expect(locator.master == nodes[0])
    }

    @Test(arguments: [(true, 99, false), (true, 101, true), (false, 99, true)])
    func `a forced master is not followed while the master that it will give way to serves`(
        mayGiveWay: Bool,
        sinceMs: Int,
        isFollowed: Bool
    ) {
        var forced = standing(1, forcedAt: 100)
        var excluded = standing(0)
        forced.mayGiveWay = mayGiveWay
        excluded.servesSinceUnixMs = sinceMs
        var locator = MasterLocator()
        locator.received(beat(2, isMaster: true), excluded, from: nodes[0])
        locator.received(beat(2, isMaster: true), forced, from: nodes[1])
        #expect(locator.master == (isFollowed ? nodes[1] : nil))
        #expect(
            locator.noMasterReason.contains("db2:7001 was promoted by force while db1:7001 kept serving") != isFollowed
        )
        locator.linkEnded(nodes[0], reason: "is unreachable")
        #expect(locator.master == nodes[1])
    }

    @Test func `a removed node captures no gateway, and a new cluster does`() {
        var locator = restarted(after: beat(2, isMaster: true), standing(2, removed: ["u0"]))
        locator.received(beat(9, isMaster: true), standing(0, forcedAt: 100), from: nodes[0])
        #expect(locator.master == nil)
        locator.received(beat(1, isMaster: true), standing(8), members: ["u8"], from: nodes[1])
        #expect(locator.master == nodes[1])
        locator.received(beat(5, isMaster: true), standing(2), from: nodes[2])
        #expect(locator.master == nodes[1])
    }

    @Test func `the first master to answer counts once the other members have had their chance`() {
        var locator = MasterLocator()
        for node in nodes { locator.dialed(node) }
        locator.received(beat(9, isMaster: true), standing(0), from: nodes[0])
        locator.linkEnded(nodes[1], reason: "is unreachable")
        #expect(locator.master == nil)
        var patient = locator
        locator.received(beat(2, isMaster: true), standing(2, forcedAt: 100), from: nodes[2])
        #expect(locator.master == nodes[2])
        _ = patient.timePassed(milliseconds: 1500)
        #expect(patient.master == nodes[0])
    }

    @Test func `a gateway keeps its slot at a new master, and leaves nothing behind`() {
        var leases = GatewayLeases()
        #expect(leases.renew("new", keyID: "a1", wanted: nil, claimed: [7], start: 7, nowMs: 0) == 8)
        #expect(leases.renew("old", keyID: "b1", wanted: 7, claimed: [7], start: 0, nowMs: 0) == 7)
        #expect(leases.renew("old", keyID: "a1", wanted: 7, claimed: [7], start: 0, nowMs: 0) == nil)
        #expect(leases.renew("thief", keyID: "a2", wanted: 7, claimed: [7], start: 7, nowMs: 0) == 9)
        #expect(leases.revoke(["a"]).sorted() == ["new", "thief"])
        #expect(leases.expire(olderThanMs: 5000, nowMs: 5000) == [])
        #expect(leases.expire(olderThanMs: 5000, nowMs: 5001) == ["old"])
        #expect(leases.byInstance.isEmpty)
    }

    @Test func `every message survives its encoding`() {
        var troubled = standing(1)
        troubled.mayGiveWay = true
        troubled.servesSinceUnixMs = 7
        troubled.trouble = "disk-stalled"
        let messages: [GatewayMessage] = [
            .standing(troubled),
            .report(GatewayMessage.Report(instance: "ab", name: "app1", version: "0.3.0", slot: nil, clientCount: 3)),
            .heartbeat(beat(4, isMaster: true)),
            .members(cluster: "ddb", addresses: ["u": nodes[0]]),
            .defaults(version: "10.11", replay: "all", variables: ["sql_mode": ""]),
            .killed(request: 1, outcome: .foreign),
            .kill(request: 1, kill: SessionKill(9, isQuery: true, by: "")),
            .kill(request: 1, kill: SessionKill(9, isQuery: false, by: nil)), .renewedKey("k"),
            .revoked, .standing(standing(1)), .standing(standing(1, forcedAt: 5, undone: 3, removed: ["a", "b"])),
        ]
        for message in messages {
            #expect(JSON.decode(JSON.encode(message), as: GatewayMessage.self)?.sanitized == message)
        }
    }
}

extension MasterLocator {
    fileprivate mutating func received(
        _ heartbeat: Heartbeat,
        _ standing: GatewayMessage.Standing? = nil,
        from address: NodeAddress
    ) {
        let plain = GatewayMessage.Standing(uuid: ["db1": "u0", "db2": "u1"][address.host] ?? "u2")
        received(heartbeat, standing ?? plain, members: ["u0", "u1", "u2"], from: address)
    }
}
