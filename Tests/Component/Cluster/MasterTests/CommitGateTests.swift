import ClusterModel
import ComponentHarness
import Consensus
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeCore
import PeerTransport
import Snapshots
import SystemIO
import Testing
import TextProtocol

@testable import Master

/// The gate on a real database. Slaves are what the test says they are.
@Suite(.serialized) @LoopActor struct CommitGateTests {
    private final class Host: MasterDelegate {
        let clusterProblem: String? = nil
        let localProblem: String? = nil
        let context: NodeContext

        init(_ context: NodeContext) { self.context = context }

        var elections: ElectionDriver { preconditionFailure("a gate asks for none") }
        var snapshots: SnapshotServer { preconditionFailure("a gate asks for none") }
        var preAuthLimiter: PreAuthConnectionLimiter { preconditionFailure("a gate asks for none") }
        var transactionIDs: any TransactionIDKeeper { preconditionFailure("a gate asks for none") }
        var notReady: ReplyError? { nil }
        var readAvailabilityHint: String { "" }
        var serverID: UInt32 { 1 }
        func isLeading(as master: MasterRole) -> Bool { true }
        func becameMaster() {}
        func failedToLead(_ master: MasterRole, _ problem: MembershipDriver.Problem) {}
        func storeMemberList(_ list: MemberList) throws(SystemError) {}
        func closeForwardedSessions(_ id: NodeID) {}
        func replicateMemoryTables() {}
        func checkMasterFitness() {}
        var divergedNodes: Set<NodeID> { [] }
        var verificationText: String { "" }
    }

    private struct Master {
        let server: TestServer
        let host: Host
        let scope: RoleScope
        let fanout: BinlogFanout
        let gate: CommitGate
        let slaves: [NodeID]
    }

    /// A master whose commits must be on two of three nodes, with a table `test.t`; it has begun to set the database
    /// up.
    private func withMaster(_ body: (Master) async throws -> Void) async throws {
        try await withServer { server in
            try await server.sql("CREATE TABLE test.t (id INT PRIMARY KEY)")
            let made = try await TestContext.make([1, 2, 3], on: server)
            let position = try await server.position()
            let slaves = try [2, 3].map { try #require(NodeID(rawValue: $0)) }
            let master = try await onLoop { _ in
                let host = Host(made.context)
                let scope = RoleScope(made.context.loop)
                let fanout = BinlogFanout(made.context, scope)
                let gate = CommitGate(host, scope, fanout, marker: nil)
                gate.configure(voters: Set(slaves + [made.context.id]), copies: 2)
                return Master(server: server, host: host, scope: scope, fanout: fanout, gate: gate, slaves: slaves)
            }
            let isServing = Held<Result<Void, ReplyError>?>(nil)
            try await onLoop { _ in
                master.gate.databaseIsUp(binlog: position) {
                    isServing.value = $0.mapError { ReplyError(.notReady, "\($0)") }
                }
            }
            try await until("the database's set-up") { master.gate.isGatingCommits }
            // What the database holds already must be on enough nodes before anybody is served.
            #expect(isServing.value == nil && master.gate.blockedMessage != nil)
            try await onLoop { _ in master.gate.recordAck(by: slaves[0], to: position) }
            try #require(isServing.value).get()
            try await body(master)
            try await onLoop { _ in
                master.scope.end(master.gate)
                master.gate.close()
                master.fanout.close()
                made.end()
            }
        }
    }

    /// A client that writes; done when it is told that it did.
    private func insert(_ server: TestServer, _ sql: String) -> Task<Void, any Error> {
        Task { _ = try await server.sql(sql) }
    }

    private func count(_ server: TestServer) async throws -> String? {
        try await server.sql("SELECT COUNT(*) FROM test.t").firstField
    }

    @Test func `a commit is seen by nobody until enough nodes have it`() async throws {
        try await withMaster { master in
            let before = master.gate.localDurablePosition
            let written = insert(master.server, "INSERT INTO test.t VALUES (1)")
            try await until("the write in the binlog") { before < master.gate.localDurablePosition }
            let position = master.gate.localDurablePosition
            #expect(try await count(master.server) == "0" && master.gate.commitPosition < position)
            // Less than all of it does not count.
            try await onLoop { _ in master.gate.recordAck(by: master.slaves[1], to: before) }
            #expect(try await count(master.server) == "0")
            try await onLoop { _ in master.gate.recordAck(by: master.slaves[1], to: position) }
            try await written.value
            #expect(try await count(master.server) == "1" && master.gate.commitPosition == position)
        }
    }

    /// The limit moves without the acknowledgement, as if the database were slow to commit. The second write rotates
    /// the binlog, and the checkpoint event of that rotation usually follows the third.
    @Test func `a released commit counts as applied only when the database shows it`() async throws {
        try await withMaster { master in
            let context = master.host.context
            let poll = try await onLoop { _ in PositionPoll(context.database, as: .master, idleMs: 2) }
            try await onLoop { _ in
                context.database.positionConnection.setTarget(context.adminTarget)
                poll.start()
            }
            try await master.server.sql("SET GLOBAL max_binlog_size=8192")
            for id in 1...3 {
                let padding = String(repeating: "x", count: id == 2 ? 9000 : 1)
                let before = master.gate.localDurablePosition
                let written = insert(master.server, "INSERT INTO test.t VALUES (/* \(padding) */ \(id))")
                try await until("the write in the binlog") { before < master.gate.localDurablePosition }
                let position = master.gate.localDurablePosition
                context.appliedPosition.quorumLimit = position
                let selects = {
                    try await Int(master.server.sql("SHOW GLOBAL STATUS LIKE 'Com_select'")["Value"] ?? "") ?? 0
                }
                let goal = try await selects() + 10
                let deadline = ContinuousClock.now + .seconds(30)
                while try await selects() < goal, .now < deadline { try await Task.sleep(for: .milliseconds(2)) }
                try #require(try await selects() >= goal, "the node polls")
                #expect(context.appliedPosition.value == before)
                try await onLoop { _ in master.gate.recordAck(by: master.slaves[0], to: position) }
                try await until("the applied position") { context.appliedPosition.value == position }
                #expect(try await count(master.server) == "\(id)")
                try await written.value
            }
            let files = try await master.server.sql("SHOW BINARY LOGS").rows
            #expect(
                files.contains { Int($0[1] ?? "") ?? 0 > 9000 } && Int(files.last?[1] ?? "") ?? 0 < 8192,
                "the binlog was rotated"
            )
            try await onLoop { _ in
                poll.stop()
                context.database.positionConnection.setTarget(nil)
            }
        }
    }

    @Test func `what waits is let go when commits are to wait for nobody any more`() async throws {
        try await withMaster { master in
            let before = master.gate.localDurablePosition
            let written = insert(master.server, "INSERT INTO test.t VALUES (1)")
            try await until("the write in the binlog") { before < master.gate.localDurablePosition }
            try await onLoop { _ in master.gate.configure(voters: [master.host.context.id], copies: 1) }
            try await written.value
            #expect(!master.gate.isGatingCommits && master.host.context.appliedPosition.quorumLimit == nil)
            try await master.server.sql("INSERT INTO test.t VALUES (2)")
        }
    }

    @Test func `a gap that somebody made in the numbers is named, since nothing behind it will ever be let go`()
        async throws
    {
        try await withMaster { master in
            let written = insert(master.server, "SET SESSION gtid_seq_no=100000; INSERT INTO test.t VALUES (1)")
            try await until("the gap") { master.fanout.gtidGapDescription != nil }
            #expect(master.gate.blockedMessage?.contains("gtid_seq_no") == true)
            try await onLoop { _ in master.gate.configure(voters: [master.host.context.id], copies: 1) }
            try await written.value
        }
    }

    @Test func `writes are refused once too few nodes have been within reach for a while`() async throws {
        try await withMaster { master in
            try await onLoop { _ in master.gate.checkQuorumLoss(reachable: []) }
            #expect(master.gate.quorumLossError == nil)
            try await until("the loss") {
                master.gate.checkQuorumLoss(reachable: [])
                return master.gate.quorumLossError?.code == .node(.noQuorum)
            }
            try await onLoop { _ in master.gate.checkQuorumLoss(reachable: [master.slaves[1]]) }
            #expect(master.gate.quorumLossError == nil)
        }
    }
}
