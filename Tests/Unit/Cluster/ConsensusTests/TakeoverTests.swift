import ClusterModel
import Consensus
import Testing

@Suite struct TakeoverTests {
    /// Node 2 has won epoch 3 with a log that ends at 1-10, and went on up to this phase.
    private func takeover(_ phase: Takeover.Phase) throws -> Takeover {
        var (takeover, actions) = try #require(Takeover.start(epoch(3), own: node(2), logEnd: at(1, 1, 10)))
        #expect(actions == [.appendMarker(gtid(3, 2, 11))])
        if phase == .shipping { return takeover }
        #expect(takeover.watermarkMoved(to: at(3, 2, 11)) == [.apply(through: at(3, 2, 11))])
        if phase == .applying { return takeover }
        #expect(takeover.databaseApplied(to: at(3, 2, 11)) == [.enableWrites(server: 514)])
        if phase == .opening { return takeover }
        #expect(takeover.writesEnabled() == [.serve])
        return takeover
    }

    @Test func `a winner ships, applies, opens and serves, in this order`() throws {
        var takeover = try takeover(.shipping)
        #expect(takeover.databaseApplied(to: at(3, 2, 11)) == [] && takeover.writesEnabled() == [])
        #expect(takeover.phase == .shipping)
        #expect(try self.takeover(.serving).phase == .serving)
    }

    @Test func `nothing is applied before the marker is committed`() throws {
        var takeover = try takeover(.shipping)
        #expect(takeover.watermarkMoved(to: at(1, 1, 10)) == [])
        #expect(takeover.phase == .shipping)
    }

    @Test func `it opens only when all of the tail is applied`() throws {
        var takeover = try takeover(.applying)
        #expect(takeover.databaseApplied(to: at(1, 1, 10)) == [])
        #expect(takeover.phase == .applying)
    }

    @Test func `what a deposed master's database wrote is taken back, and one that wrote nothing follows again`() throws
    {
        #expect(try takeover(.shipping).isDatabaseStillSlave && takeover(.applying).isDatabaseStillSlave)
        #expect(try !takeover(.opening).isDatabaseStillSlave && !takeover(.serving).isDatabaseStillSlave)
    }

    @Test func `a database that fails ends the lead`() throws {
        for phase in [Takeover.Phase.applying, .opening, .serving] {
            var takeover = try takeover(phase)
            #expect(takeover.databaseFailed() == [.resign(.databaseFailed)])
            #expect(takeover.databaseFailed() == [] && takeover.writesEnabled() == [])
        }
    }

    @Test func `an epoch that no number can name is not led`() {
        #expect(Takeover.start(epoch(1 << 24), own: node(2), logEnd: .start) == nil)
    }
}

@Suite struct ReadIndexTests {
    @Test func `a read is answered after a round of heartbeats that left after it came`() {
        var reads = ReadIndex<String>()
        reads.heartbeatBegan()
        reads.enqueue("a")
        #expect(reads.releaseReads(1) == [], "that heartbeat left before")
        reads.heartbeatBegan()
        reads.enqueue("b")
        #expect(reads.releaseReads(2) == ["a"])
        #expect(reads.releaseReads(3) == ["b"] && reads.count == 0)
    }

    @Test func `a heartbeat counts that a majority has answered, the leader counted`() {
        let answered: [NodeID: UInt64] = [node(2): 7, node(3): 5, node(4): 9, node(5): 0]
        func newest(_ voters: [UInt32]) -> UInt64 {
            memberSet(voters).newestMajorityHeartbeat(to: node(1), sent: 9) { answered[$0] ?? 0 }
        }
        #expect(newest([1]) == 9)
        #expect(newest([1, 2]) == 7)
        #expect(newest([1, 2, 3]) == 7)
        #expect(newest([1, 2, 3, 4]) == 7)
        #expect(newest([1, 2, 3, 5]) == 5)
        #expect(newest([2, 3, 4]) == 7, "not by its own vote, where it has none")
    }
}
