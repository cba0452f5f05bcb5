import ClusterModel
import Consensus
import SlaveMachine
import Testing

/// The simulator runs the machine through faults. These tests pin the order of a reconciliation's steps.
struct ReplicaMachineTests {
    /// A journal that has node 1's transactions 11 to 20.
    private var view: ReplicaView {
        var history = LogHistory(isComplete: true)
        for sequence in 1...20 as ClosedRange<UInt64> { history.append(GTID(domain: 0, server: 1, sequence: sequence)) }
        var view = ReplicaView(history: history, written: at(20))
        view.startsAfter = at(10)
        return view
    }

    private func positions(_ tables: Position, binlog: Position? = nil, hasOwnTail: Bool = false) -> ReplicaPositions {
        ReplicaPositions(slave: tables, binlog: binlog ?? tables, hasOwnTail: hasOwnTail)
    }

    private func started() -> ReplicaMachine {
        var machine = ReplicaMachine()
        #expect(machine.startDatabaseIfAllowed(view) == [.startDatabase(rollsBackThrough: nil)])
        machine.databaseIsUp()
        return machine
    }

    private func applying() -> ReplicaMachine {
        var machine = started()
        #expect(
            machine.positionsRead(positions(at(15)), view) == [.recordReconciliation(at: at(15), replacedData: false)]
        )
        #expect(machine.reconciliationRecorded(view).last == .startApplier(repairsPositionTo: nil, replacedData: false))
        #expect(machine.applierStarted() == [.reconciliationEnded(failure: nil, isRepeated: false)])
        return machine
    }

    @Test func `a former master's database starts once the outcome of its last writes is known`() {
        var view = view
        view.inDoubtWritesEnd = at(20)
        var machine = ReplicaMachine()
        #expect(machine.startDatabaseIfAllowed(view) == [])
        _ = machine.raiseCommitLimit(to: .upTo(at(20)), applied: .start)
        #expect(machine.startDatabaseIfAllowed(view) == [.startDatabase(rollsBackThrough: nil)])

        view.inDoubtWritesEnd = at(20, by: 2)
        machine = ReplicaMachine()
        #expect(machine.startDatabaseIfAllowed(view) == [.startDatabase(rollsBackThrough: at(20, by: 2))])
    }

    @Test(arguments: [5, 25] as [UInt64]) func `a journal that does not continue the database is reset`(applied: UInt64)
    {
        var machine = started()
        _ = machine.positionsRead(positions(at(applied)), view)
        #expect(machine.reconciliationRecorded(view).last == .resetJournal(after: at(applied)))
        #expect(machine.journalReset() == [.startApplier(repairsPositionTo: nil, replacedData: false)])
    }

    @Test func `after a crash the tables count, and not the binlog`() {
        var view = view
        view.mayLackRows = true
        var machine = started()
        let found = positions(at(12), binlog: at(15))
        #expect(machine.positionsRead(found, view) == [.resetBinlog(found, after: at(12))])
        #expect(machine.binlogReset(view) == [.recordReconciliation(at: at(12), replacedData: false)])
    }

    @Test func `a database of another history has diverged, unless a snapshot has just replaced it`() {
        var machine = started()
        let actions = machine.positionsRead(positions(at(15, by: 2)), view)
        #expect(actions.first == .reportDivergence("its database is at 0-2-15, which the cluster's log does not hold"))
        #expect(machine.phase == .unreconciled)

        machine.divergedDataReplaced()
        machine.databaseIsUp()
        _ = machine.positionsRead(positions(at(15, by: 2)), view)
        #expect(machine.reconciliationRecorded(view).last == .resetJournal(after: at(15, by: 2)))
    }

    @Test func `a write past the node is a divergence`() {
        var machine = started()
        #expect(machine.positionsRead(positions(at(15), hasOwnTail: true), view) == [.findForeignWrite])
        let actions = machine.foreignWriteChecked(isFound: true, view)
        #expect(actions.first == .reportDivergence("somebody wrote to this slave's database past its node"))
    }

    @Test func `an elected node with a doubtful database hands over, unless no other node can serve`() {
        var view = view
        view.crashDifference = "why"
        var machine = started()
        machine.duty = .takingOver(isIrreplaceable: false)
        #expect(
            machine.positionsRead(positions(at(15)), view) == [.reconciliationEnded(failure: "why", isRepeated: false)]
        )
        machine.duty = .takingOver(isIrreplaceable: true)
        machine.databaseIsUp()
        #expect(
            machine.positionsRead(positions(at(15)), view) == [.recordReconciliation(at: at(15), replacedData: false)]
        )
    }

    @Test func `the steps of a database that has stopped are ignored`() {
        var machine = started()
        _ = machine.positionsRead(positions(at(15)), view)
        machine.databaseIsDown()
        #expect(machine.reconciliationRecorded(view) == [])
        #expect(machine.phase == .down)
    }

    @Test func `the journal is purged only after a flush that has succeeded`() {
        var machine = applying()
        #expect(machine.journalCanBePurged(upTo: at(15)) == [.flushDatabase])
        #expect(machine.journalCanBePurged(upTo: at(16)) == [])
        #expect(machine.flushed(succeeded: false) == [])
        _ = machine.journalCanBePurged(upTo: at(16))
        #expect(machine.flushed(succeeded: true) == [.purgeJournal(upTo: at(16))])
    }

    @Test func `a flush that a restart of the database overtakes purges nothing`() {
        var machine = applying()
        _ = machine.journalCanBePurged(upTo: at(15))
        machine.databaseIsDown()
        #expect(machine.flushed(succeeded: true) == [])
    }
}
