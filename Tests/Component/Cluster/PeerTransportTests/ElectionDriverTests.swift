import ClusterModel
import ComponentHarness
import Consensus
import DataDirectory
import EventLoop
import Glibc
import NodeConfig
import NodeCore
import PeerProtocol
import PeerTransport
import Testing

@Suite(.serialized) @LoopActor struct ElectionDriverTests {
    /// Does nothing, and remembers what it was to do.
    private final class Host: ElectionDelegate {
        func claimsExpired() {}
        let memberSet: MemberSet
        private(set) var led: [Epoch] = []
        private(set) var followed: [NodeID?] = []
        private(set) var kept: [InSyncRecord] = []

        init(_ memberSet: MemberSet) { self.memberSet = memberSet }

        var voterState: VoterState? { VoterState(logEnd: .start, memberSet: memberSet, isElectable: true) }
        func voterState(isAsked: Bool) -> VoterState? { voterState }
        func epochBegan(_ epoch: Epoch) {}
        func startLeading(_ epoch: Epoch) { led.append(epoch) }
        func follow(_ leader: NodeID?, _ epoch: Epoch) { followed.append(leader) }
        func stopLeading(_ epoch: Epoch, _ why: StepDownReason) {}
        func install(members text: String) {}
        func storeInSyncRecord(_ record: InSyncRecord) -> InSyncRecord? {
            kept.append(record)
            return record
        }
    }

    private func node(_ number: UInt32) throws -> NodeID { try #require(NodeID(rawValue: number)) }

    private func withDriver(
        _ members: [UInt32],
        _ change: (inout NodeSettings) -> Void = { _ in },
        _ body: (ElectionDriver, Host, TestContext) async throws -> Void
    ) async throws {
        let made = try await TestContext.make(members, change)
        let (host, driver) = try await onLoop { _ in
            let host = Host(made.context.membership.memberSet)
            return (host, ElectionDriver(made.context, for: host, seed: 1))
        }
        try await body(driver, host, made)
        try await onLoop { _ in driver.stop() }
        withExtendedLifetime(host) {}
    }

    /// What node `number` is told that asks for a vote.
    private func vote(_ driver: ElectionDriver, _ host: Host, for number: UInt32, in epoch: UInt64) async throws
        -> VoteReply?
    {
        let id = try node(number)
        let request = VoteRequest(
            kind: .vote,
            epoch: Epoch(rawValue: epoch),
            logEnd: .start,
            stamp: host.memberSet.stamp
        )
        return try await onLoop { _ in
            driver.handleRequest(.vote(request), from: id, uuid: "u\(number)").compactMap {
                if case .vote(let reply) = $0 { reply } else { nil }
            }
            .first
        }
    }

    private func storedState(_ made: TestContext) throws -> HardState? {
        try NodeDirectory.readStoredState(in: made.path)?.0.hardState
    }

    @Test func `a vote is on disk when it is given, and no other node gets one in that epoch`() async throws {
        try await withDriver([1, 2, 3]) { driver, host, made in
            #expect(try await vote(driver, host, for: 2, in: 5)?.isGranted == true)
            try #expect(storedState(made) == HardState(epoch: Epoch(rawValue: 5), votedFor: node(2)))
            #expect(try await vote(driver, host, for: 3, in: 5)?.isGranted == false)
            #expect(try await vote(driver, host, for: 2, in: 5)?.isGranted == true)
        }
    }

    @Test func `what can't be stored is not promised, and is once it can be`() async throws {
        try await withDriver([1, 2, 3]) { driver, host, made in
            let away = made.path + ".away"
            #expect(rename(made.path, away) == 0)
            #expect(try await vote(driver, host, for: 2, in: 5) == nil)
            #expect(rename(away, made.path) == 0)
            // It was promised to node 2 in its memory, which counts.
            #expect(try await vote(driver, host, for: 3, in: 5)?.isGranted == false)
            #expect(try await vote(driver, host, for: 2, in: 5)?.isGranted == true)
            try #expect(storedState(made)?.epoch == Epoch(rawValue: 5))
        }
    }

    @Test func `a witness whose disk takes nothing keeps no record`() async throws {
        try await withDriver([1, 2, 3]) {
            $0.role = .witness
        } _: { driver, host, made in
            let record = InSyncRecord(epoch: Epoch(rawValue: 5), number: 1, members: [try node(2), try node(3)])
            let away = made.path + ".away"
            let master = try node(2)
            #expect(rename(made.path, away) == 0)
            let refused = try await onLoop { _ in
                driver.handleRequest(.storeInSyncRecord(record), from: master, uuid: "u2")
            }
            #expect(refused == [.epoch(Epoch(rawValue: 5))] && host.kept == [])
            #expect(rename(away, made.path) == 0)
            let kept = try await onLoop { _ in
                driver.handleRequest(.storeInSyncRecord(record), from: master, uuid: "u2")
            }
            #expect(kept == [.epoch(Epoch(rawValue: 5)), .inSyncRecord(record)] && host.kept == [record])
        }
    }

    @Test func `another folder under a member's id has no say`() async throws {
        try await withDriver([1, 2, 3]) { driver, host, made in
            let ask = ElectionRequest.announceLeader(Epoch(rawValue: 9))
            let master = try node(2)
            let told = try await onLoop { _ in driver.handleRequest(ask, from: master, uuid: "another") }
            #expect(told == [.memberList(made.context.membership.text)])
            #expect(driver.leader == nil && host.followed == [])
            #expect(
                try await onLoop { _ in driver.handleRequest(ask, from: master, uuid: "u2") } == [
                    .epoch(Epoch(rawValue: 9))
                ]
            )
            #expect(driver.leader == master && host.followed.last == .some(master))
        }
    }

    @Test func `a node alone elects itself, with the epoch on disk before it leads`() async throws {
        try await withDriver([1]) {
            $0.failover.electionTimeoutMs = 40
        } _: { driver, host, made in
            try await onLoop { _ in driver.start() }
            try await until("its office") { !host.led.isEmpty }
            try #expect(storedState(made)?.epoch == host.led.last && driver.isLeader)
        }
    }
}
