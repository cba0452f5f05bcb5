import ClusterModel
import Consensus
import Testing

/// Node 3 was promoted by force in epoch 2, with a log that ended at 1-10.
@Suite struct SplitTests {
    private let list: MemberList
    private let split: Split

    init() throws {
        let promoted: WriterID = try #require(WriterID(epoch: epoch(2), node: node(3)))
        list = MemberList(memberSet([1, 2, 3])).forcing(promoted, firstEpochAtRisk: epoch(1), nowUnixMs: 5000)
        split = try #require(list.split)
    }

    private func history(_ ends: GTID...) -> LogHistory { LogHistory(state: ends) }
    private var forcedLog: LogHistory { history(gtid(1, 1, 10), gtid(2, 3, 20)) }

    private func claim(wrote: Bool, in number: UInt64 = 3) -> SplitClaim {
        SplitClaim(epoch: epoch(number), ageMs: 60_000, lastWrite: wrote ? 20 : nil, history: forcedLog)
    }

    private func verdict(_ claim: SplitClaim, _ log: LogHistory, _ role: ExcludedNode.Role) -> SplitVerdict {
        ExcludedNode(epoch: epoch(2), history: log, role: role, electionTimeoutMs: 1000).decide(claim, split, list)
    }

    private func master(servedMs: Int, commit: Position?, rival: (split: Split, lastWrite: UInt64?)? = nil)
        -> ExcludedNode.Role
    {
        .leader(ExcludedNode.Leader(isWorking: true, servedMs: servedMs, lastClientCommit: commit, rivalClaim: rival))
    }

    @Test func `if both sides have written, the forced one wins unless the other master has served throughout`() {
        let log: LogHistory = history(gtid(1, 1, 15))
        #expect(verdict(claim(wrote: true), log, master(servedMs: 59_000, commit: at(1, 1, 15))) == .join)
        #expect(verdict(claim(wrote: true, in: 2), log, master(servedMs: 59_000, commit: at(1, 1, 15))) == .outbid)
        #expect(verdict(claim(wrote: true), log, master(servedMs: 61_000, commit: at(1, 1, 15))) == .yield)
    }

    @Test func `a side with clients' writes never loses to one without`() {
        let log: LogHistory = history(gtid(1, 1, 15))
        #expect(
            verdict(claim(wrote: true), log, master(servedMs: 61_000, commit: at(1, 1, 10))) == .join,
            "only the node itself has written since"
        )
        #expect(verdict(claim(wrote: false), log, master(servedMs: 1, commit: nil)) == .yieldIfUnwritten)
        #expect(verdict(claim(wrote: false), log, .follower(leader: nil, silentMs: 9000)) == .keepsWrites)
        #expect(
            verdict(claim(wrote: false), history(gtid(1, 1, 10), gtid(2, 1, 11)), .follower(leader: nil, silentMs: 0))
                == .join,
            "a marker"
        )
    }

    @Test func `a follower leaves the decision to its master`() {
        #expect(
            verdict(claim(wrote: true), history(gtid(1, 1, 15)), .follower(leader: node(1), silentMs: 2000)) == .wait
        )
        #expect(
            verdict(claim(wrote: true), history(gtid(1, 1, 15)), .follower(leader: node(1), silentMs: 3000)) == .join
        )
    }

    @Test func `of two forced sides that have written, the later one wins`() throws {
        let id: WriterID = try #require(WriterID(epoch: epoch(2), node: node(1)))
        for (beganMs, expected) in [(4000, SplitVerdict.join), (6000, .wait)] {
            let rival = Split(
                id: id,
                firstEpoch: epoch(2),
                firstEpochAtRisk: epoch(1),
                beganAtUnixMs: beganMs,
                excluded: [node(3)]
            )
            let role: ExcludedNode.Role = master(servedMs: 61_000, commit: at(2, 1, 14), rival: (rival, 14))
            #expect(verdict(claim(wrote: true), history(gtid(1, 1, 10), gtid(2, 1, 14)), role) == expected)
        }
    }

    @Test func `after a restart, only markers and entries known to be the node's own do not count as writes`() {
        func lastWrite(_ end: UInt64, unwritten: Position?) -> UInt64? {
            forcedLog.lastClientWrite(
                in: split,
                inheritedEnd: at(2, 3, end),
                unwrittenThrough: unwritten,
                lastClientCommit: nil
            )
        }
        #expect(
            [lastWrite(11, unwritten: nil), lastWrite(12, unwritten: nil), lastWrite(12, unwritten: at(2, 3, 12))] == [
                nil, 12, nil,
            ]
        )
    }

    @Test func `no list crosses the split`() {
        let old = MemberList(memberSet([1, 2, 3], 9))
        let forced = SplitSide(own: node(3), list: list, undone: nil)
        #expect(forced.excludes(node(1)) && !forced.mayInstall(old, isFromMaster: false))
        #expect(!SplitSide(own: node(1), list: old, undone: nil).mayInstall(list, isFromMaster: false))
        #expect(SplitSide(own: node(3), list: list, undone: split.id).mayInstall(old, isFromMaster: false))
    }

    @Test func `a list's stamp stays readable for release 0.2.0`() {
        #expect(Split(text: split.text) == split && MemberSetStamp(text: "2.2." + split.text) == list.memberSet.stamp)
    }
}
