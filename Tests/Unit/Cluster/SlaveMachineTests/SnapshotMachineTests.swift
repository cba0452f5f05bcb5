import ClusterModel
import Replication
import SlaveMachine
import Testing

/// The simulator runs the machine through faults. These tests pin its choices and its timing.
struct SnapshotMachineTests {
    private static func status(_ number: UInt32, _ role: NodeKind) -> NodeStatus {
        NodeStatus(
            id: node(number),
            role: role,
            address: "n\(number):5000",
            state: .streaming,
            received: at(100),
            applied: at(100),
            lagMs: 0,
            lastSeenMs: 0
        )
    }

    private let master = status(1, .master)
    private let slave = status(2, .slave)
    private let rebuild = SnapshotMachine.Rebuild(floor: at(50), after: at(49))

    private func view(nowMs: Int = 0, hasTurn: Bool = true) -> SnapshotView {
        var view = SnapshotView(own: node(3), nowMs: nowMs)
        view.nodes = [master, slave]
        view.isLogEndKnown = true
        view.logEnd = at(60)
        view.acknowledged = at(70)
        view.hasTurn = hasTurn
        return view
    }

    /// A machine whose rebuild fetches from the other slave.
    private func fetching() -> SnapshotMachine {
        var machine = SnapshotMachine()
        #expect(machine.begin(rebuild, reason: "why", nowMs: 0) == [.checkContents])
        let actions = machine.checked(.succeeded, view())
        #expect(actions == [.report(.began(reason: "why")), .fetch(from: slave, floor: at(50))])
        return machine
    }

    @Test func `a rebuild keeps the log until its files are replaced`() {
        var machine = fetching()
        #expect(machine.hasConsistentLog(isLogEndKnown: true))
        #expect(
            machine.fetchEnded(.ready(at(90), .physical), view()).last
                == .install(at(90), .physical, savesBinlog: false)
        )
        #expect(!machine.hasConsistentLog(isLogEndKnown: true))
        #expect(machine.restoreBegan(at: at(90)) == [])
        #expect(machine.restoreCompleted() == [.report(.completed(at(90))), .rebuildEnded(rebuild, isInUse: true)])
        #expect(machine.phase == .idle)
    }

    @Test(arguments: [false, true], [false, true])
    func `only the master's snapshot for a stopped slave moves the stop`(isStopped: Bool, isFromMaster: Bool) {
        var machine = fetching()
        if isFromMaster { _ = machine.fetchEnded(.refused("it has stopped too"), view()) }
        var now = view()
        now.isStopped = isStopped
        let actions = machine.fetchEnded(.ready(at(90), .physical), now)
        #expect(actions.contains(.storeStop(after: at(89))) == (isStopped && isFromMaster))
    }

    @Test func `a rebuild waits for its turn, unless an operator has asked`() {
        var machine = SnapshotMachine()
        _ = machine.begin(rebuild, reason: "why", nowMs: 0)
        #expect(machine.checked(.succeeded, view(hasTurn: false)) == [])
        #expect(machine.rebuildRequest == .waiting)
        machine.skipQueue()
        #expect(machine.tick(view(hasTurn: false)).last == .fetch(from: slave, floor: at(50)))
    }

    @Test func `an operator's request that fails its check lets no later rebuild skip the queue`() {
        var machine = SnapshotMachine()
        machine.skipQueue()
        _ = machine.begin(rebuild, reason: "why", nowMs: 0)
        _ = machine.checked(.failure("foreign"), view())
        _ = machine.begin(rebuild, reason: "why", nowMs: 2000)
        #expect(machine.checked(.succeeded, view(nowMs: 2000, hasTurn: false)) == [])
    }

    @Test func `only the master replaces diverged data, at any position`() {
        var machine = SnapshotMachine()
        machine.databaseDiverged("why")
        _ = machine.beginForcedSnapshot(nowMs: 0)
        #expect(machine.checked(.succeeded, view()) == [.suspendLink, .tick(afterMs: 0)])
        #expect(machine.tick(view()).last == .fetch(from: master, floor: .start))
        #expect(
            machine.fetchEnded(.ready(at(5), .physical), view()).last == .install(at(5), .physical, savesBinlog: true)
        )
        #expect(machine.restoreCompleted().last == .divergedDataReplaced)
        #expect(!machine.hasDiverged)
    }

    @Test func `diverged data stays diverged if its replacement fails`() {
        var machine = SnapshotMachine()
        machine.databaseDiverged("why")
        _ = machine.beginForcedSnapshot(nowMs: 0)
        _ = machine.checked(.succeeded, view())
        _ = machine.tick(view())
        _ = machine.fetchEnded(.ready(at(5), .physical), view())
        _ = machine.giveUp("the disk is full", nowMs: 0)
        #expect(machine.hasDiverged && machine.beginForcedSnapshot(nowMs: 60_000) == [.checkContents])
    }

    @Test func `a slave whose database alone is in doubt keeps receiving, until its log diverges too`() {
        var machine = SnapshotMachine()
        machine.databaseDiverged("why", hasValidLog: true)
        _ = machine.beginForcedSnapshot(logStart: at(7), nowMs: 0)
        #expect(
            machine.checked(.succeeded, view()) == [.report(.began(reason: "why")), .fetch(from: master, floor: at(7))]
        )
        machine.databaseDiverged("its log too")
        machine.databaseDiverged("why", hasValidLog: true)
        _ = machine.fetchEnded(.failed("broken"), view())
        #expect(machine.tick(view(nowMs: 2000)) == [.suspendLink, .tick(afterMs: 0)])
    }

    @Test func `a slave that diverges during a rebuild reopens its link, to learn of the present master`() {
        var machine = fetching()
        machine.databaseDiverged("why")
        for _ in [slave, master] { _ = machine.fetchEnded(.failed("broken"), view()) }
        #expect(machine.tick(view(nowMs: 2000)) == [.suspendLink, .tick(afterMs: 0)])
        #expect(machine.tick(view(nowMs: 2000)) == [.fetch(from: master, floor: at(50))])
    }

    @Test func `each donor is tried, and then all again after a pause`() {
        var machine = fetching()
        #expect(machine.fetchEnded(.refused("no"), view()).last == .fetch(from: master, floor: at(50)))
        #expect(machine.fetchEnded(.failed("broken"), view()).last == .tick(afterMs: 2000))
        #expect(machine.tick(view(nowMs: 1999)) == [])
        #expect(machine.tick(view(nowMs: 2000)) == [.fetch(from: slave, floor: at(50))])
    }

    @Test func `a slave that gives up ends its fetch, and begins no other for a minute`() {
        var machine = fetching()
        #expect(machine.giveUp("why", nowMs: 0) == [.cancelFetch, .report(.abandoned("why")), .resumeLink])
        #expect(machine.fetchEnded(.ready(at(90), .physical), view()) == [])
        #expect(machine.begin(rebuild, reason: "why", nowMs: 59_999) == [])
        #expect(machine.begin(rebuild, reason: "why", nowMs: 60_000) == [.checkContents])
    }

    @Test func `a database that applies again cancels its rebuild, but not one that is being installed`() {
        var machine = fetching()
        #expect(machine.applyFailureCleared() == [.cancelFetch, .report(.cancelled), .resumeLink])
        machine = fetching()
        _ = machine.fetchEnded(.ready(at(90), .physical), view())
        #expect(machine.applyFailureCleared() == [])
    }

    @Test func `the former files are put back once`() {
        var machine = fetching()
        _ = machine.fetchEnded(.ready(at(90), .physical), view())
        #expect(
            machine.restoreFailed("why") == [
                .rebuildEnded(rebuild, isInUse: false), .restoreFormerFiles(reason: "why"),
            ]
        )
        #expect(machine.restoreFailed("why") == [])
    }

    @Test func `contents that may not be replaced are reported once`() {
        var machine = SnapshotMachine()
        _ = machine.begin(rebuild, reason: "why", nowMs: 0)
        #expect(machine.checked(.failure("foreign"), view()) == [.report(.notReplaceable("foreign"))])
        #expect(machine.begin(rebuild, reason: "why", nowMs: 2000) == [.checkContents])
        #expect(machine.checked(.failure("foreign"), view(nowMs: 2000)) == [])
        #expect(machine.failureReason == "foreign")
    }
}
