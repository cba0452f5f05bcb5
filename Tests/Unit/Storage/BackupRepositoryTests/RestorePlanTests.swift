import BlockingClient
import ClusterModel
import NodeLogging
import Synchronization
import Testing

@testable import BackupRepository

struct RestorePlanTests {
    private let archive: TestArchive

    init() throws {
        archive = try TestArchive()
        archive.store.objects.withLock { $0 = $0.filter { !$0.key.contains(TestArchive.id) } }
    }

    /// Returns the ID of a new history, whose log ends with transaction 10.
    @discardableResult private func add(from start: Int, to end: Int, bases: [(sequence: UInt64, time: Int)]) throws
        -> String
    {
        let id = History.idPrefix(at: Moment(seconds: start)) + "-0000000a"
        let mark = Mark(position: TestArchive.position(10), time: Moment(seconds: end))
        try archive.repository.write("\(id)/marks/\(mark.name)", [])
        for base in bases { try archive.addBase(at: base.sequence, time: base.time, history: id) }
        return id
    }

    private func gtid(_ sequence: UInt64) -> GTID { GTID(domain: 0, server: 1, sequence: sequence) }
    private func time(_ seconds: Int) -> RestoreTarget { .time(Moment(seconds: seconds)) }

    private func plan(_ request: RestorePlan.Request, current: String? = nil) throws(OperationFailure) -> RestorePlan {
        guard let current else { return try RestorePlan(archive.repository, request) { _ in } }
        return try RestorePlan(current: archive.history(current), request)
    }

    private func refusal(_ request: RestorePlan.Request, current: String? = nil) -> String {
        do throws(OperationFailure) { return "chose \(try plan(request, current: current).base.name)" } catch {
            return "\(error)"
        }
    }

    @Test func `the last base backup before the target is chosen, and the one before it is the alternative`() throws {
        try add(from: 100, to: 900, bases: [(2, 200), (4, 400), (6, 600)])
        let cases: [(RestoreTarget, base: UInt64, alternative: UInt64?)] = [
            (.latest, 6, 4), (time(900), 6, 4), (time(400), 4, 2), (time(399), 2, nil), (.through(gtid(4)), 4, 2),
            (.before(gtid(4)), 2, nil), (.through(gtid(10)), 6, 4),
        ]
        for (target, base, alternative) in cases {
            let found = try plan(.init(target))
            #expect(found.base.position.sequence == base, "\(target)")
            #expect(found.alternative?.position.sequence == alternative, "\(target)")
        }
    }

    @Test func `a target outside the history is refused with its range`() throws {
        let id = try add(from: 100, to: 900, bases: [(2, 200), (4, 400)])
        let range = "from \(Moment(seconds: 200).text) (0-1-2) to \(Moment(seconds: 900).text) (0-1-10)"
        for target in [time(199), time(901), .before(gtid(2)), .through(gtid(1)), .through(gtid(11))] {
            #expect(
                refusal(.init(target)) == "the repository cannot restore that moment: history \(id) reaches \(range)"
            )
        }
    }

    @Test func `a repository without a base backup says so`() throws {
        let id = try add(from: 100, to: 900, bases: [])
        let message = "the repository cannot restore that moment: it has no base backup"
        #expect(refusal(.init(.latest)) == message)
        #expect(refusal(.init(.latest, history: id)) == "\(message) of history \(id)")
    }

    @Test func `for a time, base backups count in the order of their times`() throws {
        try add(from: 100, to: 900, bases: [(2, 400), (4, 200)])
        #expect(try plan(.init(time(500))).base.position.sequence == 2)
        #expect(try plan(.init(.latest)).base.position.sequence == 4)
    }

    @Test func `a named base backup is the only one, also in an earlier history`() throws {
        try add(from: 100, to: 900, bases: [(2, 200), (4, 400), (6, 600)])
        try add(from: 1000, to: 1900, bases: [(2, 1200)])
        let name = TestArchive.baseName(at: 400)
        let found = try plan(.init(.latest, base: name))
        #expect(found.base.name == name && found.alternative == nil)
        #expect(refusal(.init(time(300), base: name)).contains("that moment from the base backup \(name): history"))
    }

    @Test func `a GTID of several histories needs the operator's choice`() throws {
        let first = try add(from: 100, to: 900, bases: [(2, 200)])
        let second = try add(from: 1000, to: 1900, bases: [(2, 1200)])
        #expect(refusal(.init(.through(gtid(5)))).hasPrefix("several histories have that moment; choose one with"))
        #expect(try plan(.init(.through(gtid(5)), history: first)).history.id == first)
        #expect(try plan(.init(time(500))).history.id == first)
        #expect(try plan(.init(.latest)).history.id == second)
    }

    @Test func `an earlier history does not stand in for a latest one without a base backup`() throws {
        let first = try add(from: 100, to: 900, bases: [(2, 200)])
        let second = try add(from: 1000, to: 1900, bases: [])
        #expect(
            refusal(.init(.latest)).hasPrefix(
                """
                the latest history \(second) has no base backup; choose an earlier one with --history: history \(first)
                """
            )
        )
    }

    @Test(arguments: [(20_000, true), (6401, true), (6400, false)])
    func `a copy that ran beside its original counts unless it ended an hour earlier`(end: Int, counts: Bool) throws {
        let original = try add(from: 100, to: 10_000, bases: [(2, 200)])
        try add(from: 1000, to: end, bases: [(2, 1200)])
        if counts {
            #expect(refusal(.init(.latest)).hasPrefix("several histories"))
        } else {
            #expect(try plan(.init(.latest)).history.id == original)
        }
    }

    @Test(arguments: [false, true])
    func `a base backup extends a history whose clock was set back, unless it is from the future`(isFuture: Bool) throws
    {
        let first = try add(from: 100, to: 900, bases: [(2, 200)])
        let second = try add(from: 1000, to: 50, bases: [(2, isFuture ? Moment.now.seconds + 3600 : 1200)])
        #expect(try plan(.init(.latest)).history.id == (isFuture ? first : second))
    }

    @Test func `of two histories that end together, the younger is the latest`() throws {
        try add(from: 100, to: 900, bases: [(2, 200)])
        let second = try add(from: 899, to: 900, bases: [(2, 900)])
        #expect(try plan(.init(.latest)).history.id == second)
    }

    @Test func `only transactions after the base backup can be skipped`() throws {
        try add(from: 100, to: 900, bases: [(4, 400)])
        #expect(try plan(.init(.latest, skipped: [gtid(7), gtid(5), gtid(7)])).skipped == [gtid(5), gtid(7)])
        #expect(
            refusal(.init(.latest, skipped: [gtid(7), gtid(4)]))
                == """
                0-1-4 cannot be skipped, because the base backup \(TestArchive.baseName(at: 400)) at 0-1-4 has its \
                effect
                """
        )
    }

    @Test func `a master leaves its own history only for a time, or on request`() throws {
        let first = try add(from: 100, to: 900, bases: [(2, 200)])
        let own = try add(from: 1000, to: 1900, bases: [(6, 1200)])
        #expect(try plan(.init(.through(gtid(7))), current: own).history.id == own)
        #expect(try plan(.init(time(500)), current: own).history.id == first)
        #expect(try plan(.init(.through(gtid(7)), history: first), current: own).history.id == first)
        #expect(refusal(.init(.through(gtid(3))), current: own).hasSuffix("earlier history, add --history \(first)"))
        for request in [RestorePlan.Request(time(500), history: own), .init(.through(gtid(1)))] {
            let message = refusal(request, current: own)
            #expect(message.hasPrefix("the repository cannot restore") && !message.contains(first))
        }
    }
}
