import ClusterModel
import Consensus
import Testing

struct ConfigurationFollowerMachineTests {
    private func stamped(_ inEpoch: UInt64, _ version: Int) -> ClusterConfiguration {
        var document = ClusterConfiguration().setting(["k": "\(version)"])
        document.stamp = ClusterConfiguration.Stamp(epoch: epoch(inEpoch), version: version)
        return document
    }

    /// A member that follows node 1 in epoch 3, and has version 5.
    private var view: ConfigurationFollowerMachine.View {
        let side = SplitSide(own: node(3), list: MemberList(memberSet([1, 2, 3])), undone: nil)
        return .init(copy: stamped(3, 5), epoch: epoch(3), leader: node(1), isLeader: false, side: side)
    }

    @Test func `a member stores only later versions, and only from its present master`() {
        #expect(ConfigurationFollowerMachine.verdict(on: stamped(3, 6), from: node(1), view) == .store)
        #expect(ConfigurationFollowerMachine.verdict(on: stamped(3, 4), from: node(1), view) == .keepCopy)
        #expect(ConfigurationFollowerMachine.verdict(on: stamped(2, 9), from: node(1), view) == .refuse)
        #expect(ConfigurationFollowerMachine.verdict(on: stamped(3, 6), from: node(2), view) == .refuse)
    }

    @Test func `a member has one fetch at a time, and pauses between two`() {
        var machine = ConfigurationFollowerMachine(startedAtMs: 0)
        var began = [0, 1].map { machine.beginsFetch(.different, hasUnpublishedLabels: false, nowMs: $0) }
        #expect(began == [true, false])
        let stores = machine.fetchEnded(nil, view, nowMs: 10)
        began = [1009, 1010].map { machine.beginsFetch(.different, hasUnpublishedLabels: false, nowMs: $0) }
        #expect(!stores && began == [false, true])
    }

    @Test func `a member with an equal copy asks only to publish its labels`() {
        var machine = ConfigurationFollowerMachine(startedAtMs: 0)
        let began = [false, true].map { machine.beginsFetch(.equal, hasUnpublishedLabels: $0, nowMs: 0) }
        #expect(began == [false, true] && machine.hasCompared)
    }

    @Test func `a member restarts by itself only for the first version after its start`() {
        var machine = ConfigurationFollowerMachine(startedAtMs: 0)
        let restarts = [1, 2].map { machine.stored(needsRestart: true, nowMs: $0) }
        #expect(restarts == [true, false])

        machine = ConfigurationFollowerMachine(startedAtMs: 0)
        let restartsLate = machine.stored(needsRestart: true, nowMs: 120_000)
        #expect(!restartsLate)
    }
}
