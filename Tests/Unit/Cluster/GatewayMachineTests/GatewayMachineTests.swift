import ClusterModel
import GatewayMachine
import PeerProtocol
import Testing

@Suite struct GatewayMachineTests {
    private let nodes = (1...3).map { NodeAddress(host: "db\($0)", port: 7001) }

    private func beat(_ epoch: UInt64, isMaster: Bool = false, knowsMaster: Bool = true) -> GatewayMessage.Heartbeat {
        GatewayMessage.Heartbeat(epoch: epoch, knowsMaster: knowsMaster, electionTimeoutMs: 1000, slot: isMaster ? 5 : nil)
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
        let messages: [GatewayMessage] = [
            .report(GatewayMessage.Report(instance: "ab", name: "app1", version: "0.3.0", slot: nil, clientCount: 3)),
            .heartbeat(beat(4, isMaster: true)),
            .members(cluster: "ddb", ["u": nodes[0]]), .defaults(version: "10.11", replay: "all", ["sql_mode": ""]), .killed(request: 1, .foreign),
            .kill(request: 1, SessionKill(9, isQuery: true, by: "")), .kill(request: 1, SessionKill(9, isQuery: false, by: nil)), .renewedKey("k"),
            .revoked,
        ]
        for message in messages {
            var bytes: [UInt8] = []
            message.encode(into: &bytes)
            #expect(bytes[4...].withUnsafeBytes { GatewayMessage($0) } == message)
        }
    }
}
