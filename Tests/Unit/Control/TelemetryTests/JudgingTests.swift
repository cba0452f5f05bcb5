import ClusterModel
import Consensus
import JSONCoding
import Telemetry
import Testing

@Suite struct JudgingTests {
    /// Of a master and these others; a `voting` one is the witness, and a `silent` one streamed a while ago.
    private func tolerated(_ states: String, copies: Int, inSync: [NodeID]? = nil) -> Int {
        let all = zip(
            (1...9).compactMap { NodeID(rawValue: $0) },
            ["serving"] + states.split(separator: " ").map(String.init)
        )
        let members = all.map {
            Member(
                id: $0,
                uuid: "\($0)",
                address: NodeAddress(host: "a", port: 1),
                kind: $1 == "voting" ? .witness : .voter
            )
        }
        let nodes = all.map { id, state in
            NodeStatus(
                id: id,
                role: .slave,
                address: "a:1",
                state: state == "silent" ? .streaming : MemberState(name: state),
                received: .start,
                applied: .start,
                lagMs: 0,
                lastSeenMs: state == "silent" ? 1001 : 0
            )
        }
        let configuration = MemberSet(stamp: MemberSet.unknown.stamp, members: members)
        return Redundancy(nodes, heardWithinMs: 1000).failuresTolerated(
            in: configuration,
            copies: copies,
            inSync: inSync
        )
    }

    @Test func `what a cluster tolerates goes by votes, copies and heirs`() {
        #expect(tolerated("streaming catching-up", copies: 2) == 1)
        #expect(tolerated("streaming streaming", copies: 3) == 0)
        for state in ["away", "silent", "apply-failed", "disk-full"] {
            #expect(tolerated("streaming \(state)", copies: 2) == 0)
        }
        #expect(tolerated("streaming streaming streaming streaming", copies: 3) == 2)
        #expect(tolerated("streaming voting", copies: 2) == 1)
        #expect(tolerated("streaming voting", copies: 1, inSync: []) == 0)
        #expect(tolerated("taking-snapshot voting", copies: 1) == 0)
    }

    @Test func `a slave that does not know its lag is too far behind`() {
        var node = NodeReport()
        node.role = .slave
        node.isServing = true
        node.lagMs = 1500
        #expect(
            ["1.5s", "1499ms", "1GB"].map { Probe.replica.passes(node, lag: LagLimit($0)) } == [true, false, false]
        )
        #expect(
            ["16kB", "10", "", "-1", "1e3", "99999999999TB"].map { LagLimit($0) } == [
                .bytes(16384), .bytes(10), nil, nil, nil, nil,
            ]
        )
        #expect(JSON.decode(JSON.encode(node)) == node)
    }

    @Test func `what was taken back is told with the change that cost it, however many came after`() {
        func incident(_ time: Int, _ what: String, _ details: [String: String]) -> Incident {
            Incident(
                time: "\(time)",
                node: "1",
                what: what,
                details: details.merging(["summary": "told \(time)"]) { $1 }
            )
        }
        let all = [
            incident(1, Incident.switchoverEvent, ["epoch": "2"]), incident(2, Incident.failoverEvent, ["epoch": "4"]),
            incident(3, Incident.switchoverEvent, ["epoch": "5"]),
            incident(4, Incident.logTruncatedEvent, ["epoch": "5", "last": "0-257-9"]),
        ]
        let summaries = String(decoding: Incident.historyJSON(all).encodedBytes, as: UTF8.self).matches(
            of: /"summary":"([^"]*)"/
        ).map {
            String($0.1)
        }
        #expect(summaries == ["told 1", "told 2; told 4", "told 3", "told 4"])
    }

    @Test func `the time without writes begins when the master was lost`() {
        var silent = FailoverTimer(timeoutMs: 1000)
        #expect(silent.masterChange(nowMs: 0) == nil)
        silent.recordContact(.max, nowMs: 100)
        var killed = silent
        var asked = silent
        var unfit = silent
        silent.recordDisconnect(.max, nowMs: 1500)
        killed.recordDisconnect(.max, nowMs: 250)
        asked.recordHandover(waitedMs: 20, trouble: nil, nowMs: 150)
        asked.recordContact(.max, nowMs: 160)
        unfit.recordHandover(waitedMs: 5000, trouble: "it hangs", nowMs: 150)
        let changes = [silent, killed, asked, unfit].compactMap { $0.masterChange(nowMs: 2000) }
        #expect(changes.map(\.writeOutageMs) == [1900, 1750, 1870, 6850])
        #expect(changes.map(\.isPlanned) == [false, false, true, false])
        // Nothing came of it, and it is lost later.
        asked.recordContact(.max, nowMs: 9000)
        #expect(asked.masterChange(nowMs: 9900)?.isPlanned == false)
    }
}
