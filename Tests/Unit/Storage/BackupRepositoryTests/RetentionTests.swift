import BlockingClient
import ClusterModel
import NodeLogging
import Synchronization
import Testing

@testable import BackupRepository

struct RetentionTests {
    /// The base backups are at the sequence numbers 5, 15, 25 and 35, and at the times 100 to 400.
    private func archive(format: Repository.Format = .second) throws -> TestArchive {
        let archive = try TestArchive(format: format)
        try archive.write(through: 40)
        for number in 1...4 { try archive.addBase(at: UInt64(number * 10 - 5), time: number * 100) }
        return archive
    }

    private func plan(_ archive: TestArchive, _ target: RestoreTarget) throws -> RestorePlan {
        try RestorePlan(archive.repository, .init(target)) { _ in }
    }

    @Test(arguments: [Repository.Format.first, .second])
    func `retention keeps the newest base backup before the cutoff, and the log after it`(format: Repository.Format)
        throws
    {
        let archive = try archive(format: format)
        try archive.expire(before: 299)
        #expect(try archive.history().bases().map(\.time.seconds) == [200, 300, 400])
        #expect(try archive.sequences(after: 15) == Array(16...40) && archive.count("/log/") == 25)
        try archive.expire(before: 9999)
        #expect(try archive.history().bases().map(\.time.seconds) == [400])
    }

    @Test(arguments: [100, 200, 300, 400])
    func `a manifest that seems absent makes nothing expire`(time: Int) throws {
        let archive = try archive()
        let before = archive.store.names
        archive.store.behaviour.withLock {
            $0.hidden = ["cluster-ddb/\(TestArchive.id)/base/\(TestArchive.baseName(at: time))/manifest"]
        }
        try archive.expire(before: 99)
        #expect(Set(before).subtracting(archive.store.names).allSatisfy { $0.contains("/marks/") })
    }

    @Test(arguments: [nil, [1, 2, 3]] as [[UInt8]?])
    func `nothing is deleted for the sake of a base backup that cannot be read`(part: [UInt8]?) throws {
        let archive = try archive()
        archive.store.objects.withLock {
            $0["cluster-ddb/\(TestArchive.id)/base/\(TestArchive.baseName(at: 300))/00000000.zst"] = part
        }
        #expect(throws: OperationFailure.self) { try archive.expire(before: 350) }
        #expect(try archive.history().bases().count == 4 && archive.sequences(after: 0).count == 40)
    }

    @Test func `a refused deletion is no failure, and is repeated later`() throws {
        let archive = try archive()
        let housekeeper = Housekeeper()
        let history = try archive.history()
        for isLocked in [true, false] {
            archive.store.behaviour.withLock { $0.refusesDeletions = isLocked }
            #expect(
                try (housekeeper.expire(history, bases: history.bases(), before: Moment(seconds: 350)) != nil)
                    == isLocked
            )
            #expect(try history.bases().count == (isLocked ? 4 : 2))
        }
    }

    @Test func `an earlier history expires only by its own mark`() throws {
        let archive = try archive()
        let old = "20250101T000000Z-0000000a"
        var history = try History(creating: old, in: archive.repository, after: .start)
        try archive.addBase(at: 0, time: 50, history: old)
        let marks = archive.store.names.filter { $0.contains(old + "/marks/") }
        try archive.expire(before: 350)
        archive.store.objects.withLock { objects in for name in marks { objects[name] = nil } }
        try archive.expire(before: 350)
        #expect(archive.count(old + "/base/") == 2)
        try history.mark(Moment(seconds: 60))
        try archive.expire(before: 350)
        #expect(archive.count(old) == 0)
    }

    @Test func `a history that has run beside a later one is neither replaced nor deleted by it`() throws {
        let archive = try archive()
        let original = "20250101T000000Z-0000000a"
        var history = try History(creating: original, in: archive.repository, after: .start)
        archive.store.objects.withLock { $0 = $0.filter { !$0.key.contains(original + "/marks/") } }
        try history.mark(Moment(seconds: Moment.now.seconds - 7200))
        try archive.addBase(at: 0, time: 50, history: original)
        #expect(
            #expect(throws: OperationFailure.self) { try plan(archive, .latest) }?.description.contains("--history")
                == true
        )
        try archive.expire(before: Moment.now.seconds - 60)
        #expect(archive.count(original + "/base/") == 2)
    }

    @Test func `a base backup from a wrong clock neither hides a later one nor expires an earlier one`() throws {
        let archive = try TestArchive()
        for (sequence, time) in [(10, 200), (20, 9000), (30, 5), (40, 400)] {
            try archive.addBase(at: UInt64(sequence), time: time)
        }
        try archive.expire(before: 100)
        #expect(try archive.history().bases().map(\.position.sequence) == [10, 20, 30, 40])
        #expect(try plan(archive, .latest).base.position.sequence == 40)
        #expect(try plan(archive, .time(Moment(seconds: 200))).base.position.sequence == 10)
        try archive.expire(before: 250)
        #expect(try archive.history().bases().map(\.position.sequence) == [10, 20, 30, 40])
    }

    @Test func `a base backup from the future does not make an earlier history the latest`() throws {
        let archive = try TestArchive()
        let later = History.makeID()
        _ = try History(creating: later, in: archive.repository, after: .start)
        try archive.addBase(at: 1, time: Moment.now.seconds + 86_400)
        try archive.addBase(at: 1, time: Moment.now.seconds + 30, history: later)
        #expect(try plan(archive, .latest).history.id == later)
    }

    @Test func `a base backup from the future does not stop expiry`() throws {
        let archive = try TestArchive()
        for (sequence, time) in [(10, 100), (20, Moment.now.seconds + 86_400), (30, 300), (40, 400)] {
            try archive.addBase(at: UInt64(sequence), time: time)
        }
        #expect(try archive.history().bases().map(\.isFromFuture) == [false, true, false, false])
        try archive.expire(before: 350)
        #expect(try archive.history().bases().map(\.position.sequence) == [30, 40])
    }
}
