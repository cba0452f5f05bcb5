import ClusterModel
import ComponentHarness
import EventLoop
import NodeCore
import Replication
import SlaveMachine
import Snapshots
import Testing
import TextProtocol

/// A slave's way to a snapshot, where the other nodes can't be reached: nobody listens at their addresses.
@Suite(.serialized) @LoopActor struct SlaveSnapshotTests {
    private final class Slave: SnapshotJoiner {
        let id: NodeID
        var knownNodes: [NodeStatus] = []
        var hasRebuildTurn = true
        var masterAddress: NodeAddress? { nil }
        private(set) var calls: [String] = []

        init(_ id: NodeID) { self.id = id }

        var snapshotView: SnapshotView {
            var view = SnapshotView(own: id, nowMs: EventLoop.nowMs())
            view.nodes = knownNodes
            view.isLogEndKnown = true
            view.acknowledged = .start
            view.hasTurn = hasRebuildTurn
            return view
        }

        func suspendLink() { calls.append("suspend") }
        func resumeLink() { calls.append("resume") }
        func snapshotInstalled() { calls.append("installed") }
        func divergedDataReplaced() {}
        func rebuildEnded(_ rebuild: SnapshotMachine.Rebuild, isInUse: Bool) {}
    }

    private func at(_ sequence: UInt64) -> Position { Position(GTID(domain: 0, server: 2, sequence: sequence)) }

    private func status(_ number: UInt32, _ role: NodeKind, _ position: Position) throws -> NodeStatus {
        let id = try #require(NodeID(rawValue: number))
        return NodeStatus(
            id: id,
            role: role,
            address: "127.0.0.1:1",
            state: .streaming,
            received: position,
            applied: position,
            lagMs: 0,
            lastSeenMs: 0
        )
    }

    private func withSnapshot(_ body: (SlaveSnapshot, Slave) async throws -> Void) async throws {
        let made = try await TestContext.make([1, 2, 3])
        let slave = Slave(try await onLoop { _ in made.context.id })
        slave.knownNodes = [try status(2, .master, at(90)), try status(3, .slave, at(90))]
        let snapshot = try await onLoop { SlaveSnapshot(made.context, RoleScope($0), for: slave) }
        try await body(snapshot, slave)
        try await onLoop { _ in snapshot.stop() }
    }

    private func facts(written: Position = .start, gone: String? = nil) -> SnapshotPolicy.Inputs {
        SnapshotPolicy.Inputs(written: written, applied: written, master: at(90), gone: gone)
    }

    @Test func `with nobody to give one it tries again, and its link rests meanwhile`() async throws {
        try await withSnapshot { snapshot, slave in
            try await onLoop { _ in snapshot.beginIfNeeded(facts(gone: "purged")) }
            #expect(
                snapshot.isInProgress && !snapshot.machine.hasConsistentLog(isLogEndKnown: true)
                    && slave.calls == ["suspend"]
            )
            // The other slave was asked first, then the master.
            try await until("the pause") {
                snapshot.progressDescription?.contains("trying again soon: the master, node 2") == true
            }
            #expect(snapshot.notReady?.messageText.contains("takes a snapshot") == true && slave.calls == ["suspend"])
        }
    }

    @Test func `a database that is replaced lets the log go on, and is left alone once it applies again`() async throws
    {
        try await withSnapshot { snapshot, slave in
            let rebuild = SnapshotMachine.Rebuild(floor: at(80), after: at(79))
            #expect(try await onLoop { _ in snapshot.begin(rebuild, reason: "it can't apply") })
            #expect(
                snapshot.isInProgress && snapshot.machine.hasConsistentLog(isLogEndKnown: true) && slave.calls == []
            )
            #expect(try await onLoop { _ in !snapshot.begin(rebuild, reason: "again") }, "one at a time")
            try await onLoop { _ in snapshot.applyFailureCleared() }
            #expect(!snapshot.isInProgress && slave.calls == ["resume"])
        }
    }

    @Test func `an automatic rebuild waits for its turn, unless an operator insists`() async throws {
        try await withSnapshot { snapshot, slave in
            slave.hasRebuildTurn = false
            #expect(
                try await onLoop { _ in
                    snapshot.begin(SnapshotMachine.Rebuild(floor: at(80), after: at(79)), reason: "it can't apply")
                }
            )
            try await onLoop { _ in snapshot.tick() }
            #expect(
                snapshot.machine.rebuildRequest == .waiting
                    && snapshot.progressDescription?.contains("waiting for its turn") == true
            )
            try await onLoop { _ in
                snapshot.skipQueue()
                snapshot.tick()
            }
            #expect(snapshot.machine.rebuildRequest != .waiting && snapshot.isInProgress)
        }
    }

    @Test func `what only this node has is for an operator to give up`() async throws {
        try await withSnapshot { snapshot, slave in
            try await onLoop { _ in snapshot.beginIfNeeded(facts(written: at(95), gone: "purged")) }
            #expect(!snapshot.isInProgress && slave.calls == [])
            #expect(snapshot.failureReason?.contains("a snapshot would lose what only this node has") == true)
            try await onLoop { _ in snapshot.beginIfNeeded(facts(written: at(90))) }
            #expect(snapshot.failureReason == nil)
        }
    }
}
