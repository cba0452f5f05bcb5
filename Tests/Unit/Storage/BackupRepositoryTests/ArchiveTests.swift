import BlockingClient
import ClusterModel
import NodeLogging
import Synchronization
import Testing

@testable import BackupRepository

struct ArchiveTests {
    @Test(arguments: [false, true])
    func `compaction lets a restore read a long log with few requests, also where nothing can be deleted`(
        isLocked: Bool
    ) throws {
        let archive = try TestArchive()
        archive.store.behaviour.withLock { $0.refusesDeletions = isLocked }
        try archive.write(through: 1100)
        try Housekeeper().compact(archive.history())
        #expect([0, 1, 2].map { archive.count("/level-\($0)/") } == (isLocked ? [1100, 34, 1] : [12, 2, 1]))
        let history = try archive.history()
        archive.store.behaviour.withLock { $0.requestCount = 0 }
        var reader = ArchiveReader(history, after: TestArchive.position(7))
        _ = try reader.read { _ in true }
        #expect(reader.position.sequence == 1100 && archive.store.behaviour.withLock { $0.requestCount } <= 20)
        #expect(
            try archive.sequences(after: 7) == Array(8...1100)
                && archive.store.behaviour.withLock { $0.overwritten }.isEmpty
        )
    }

    @Test func `a reader continues after compaction has deleted what it had listed`() throws {
        let archive = try TestArchive()
        try archive.write(through: 70)
        var reader = ArchiveReader(try archive.history(), after: .start)
        var read = [UInt64]()
        _ = try reader.read { item throws(OperationFailure) in
            guard case .end(let gtid) = item else { return true }
            if read.isEmpty { try Housekeeper().compact(try archive.history()) }
            read.append(gtid.sequence)
            return true
        }
        #expect(read == Array(1...70))
    }

    @Test func `a reader that has prefetched reads each transaction once, also beyond what it has prefetched`() throws {
        let archive = try TestArchive()
        try archive.write(through: 300)
        var reader = ArchiveReader(try archive.history(), after: .start)
        var read = [UInt64]()
        reader.prefetch()
        try Housekeeper().compact(archive.history())
        _ = try reader.read { item in
            if case .end(let gtid) = item { read.append(gtid.sequence) }
            return true
        }
        #expect(read == Array(1...300))
    }

    @Test func `compaction keeps each transaction's environment, and the limit on its time`() throws {
        let archive = try TestArchive()
        for (epoch, mode) in [(1, "a"), (2, "b")] {
            let writer = try archive.writer()
            try writer.describe(ServerEnvironment(options: ["sql_mode": mode]), from: Epoch(rawValue: UInt64(epoch)))
            // The second master archives three transactions of the first.
            for number in 1...40 {
                let server: UInt32 = epoch == 2 && number > 3 ? 257 : 1
                try writer.append(
                    TestArchive.transaction(
                        writer.history.end.sequence + 1,
                        server: server,
                        at: number == 5 ? .max : 1000
                    )
                )
                try writer.flush(currentAt: nil)
            }
        }
        func contents() throws -> [String] {
            let history = try archive.history()
            var reader = ArchiveReader(history, after: .start)
            var mode = ""
            var found = [String]()
            _ = try reader.read { item throws(OperationFailure) in
                if case .environment(let id) = item { mode = try history.environment(id).options["sql_mode"] ?? "" }
                if case .begin(_, let time) = item { found.append("\(mode) \(time.seconds)") }
                return true
            }
            return found
        }
        let before = try contents()
        #expect(before.map(\.first) == Array(repeating: "a", count: 43) + Array(repeating: "b", count: 37))
        #expect(!before.contains { $0.hasSuffix("\(UInt32.max)") })
        try Housekeeper().compact(archive.history())
        #expect(try contents() == before)
        #expect([0, 1, 2].map { archive.count("/level-\($0)/") } == [5, 1, 1])
    }

    @Test(arguments: [false, true])
    func `a history continues from format 1 in format 2, even if its header cannot be replaced`(isLocked: Bool) throws {
        let archive = try TestArchive(format: .first)
        try archive.write(through: 3)
        archive.store.behaviour.withLock { $0.refusesOverwrites = isLocked }
        try archive.writer().upgrade()
        try archive.write(through: 6)
        #expect(try archive.sequences(after: 0) == Array(1...6) && archive.count("/level-0/") == 3)
        #expect(try Repository(archive.store, location: "memory", key: nil, founder: nil).format == .second)
    }

    @Test func `stray names are ignored in every directory`() throws {
        let archive = try TestArchive()
        try archive.write(through: 3)
        try archive.addBase(at: 1, time: 100)
        archive.store.objects.withLock { objects in
            for name in Array(objects.keys) {
                let words = name.split(separator: "/")
                for count in 1..<words.count {
                    objects[words.prefix(count).joined(separator: "/") + "/Thumbs.db"] = [1]
                }
                objects[name.replacing(".zst", with: " (copy).zst")] =
                    objects[name.replacing(".zst", with: " (copy).zst")] ?? [1]
            }
        }
        #expect(try RestorePlan(archive.repository, .init(.latest)) { _ in }.history.end.sequence == 3)
        #expect(try archive.sequences(after: 1) == [2, 3])
    }

    @Test func `a history that has lost its start can be restored, but is not continued`() throws {
        let archive = try TestArchive()
        try archive.write(through: 3)
        try archive.addBase(at: 1, time: 100)
        archive.store.objects.withLock { $0["cluster-ddb/\(TestArchive.id)/start.zst"] = nil }
        #expect(try archive.sequences(after: 1) == [2, 3] && !archive.history().isStored())
    }

    @Test func `a gap in the log is found unless no base backup precedes it`() throws {
        let archive = try TestArchive()
        try archive.write(through: 9)
        try archive.addBase(at: 7, time: 200)
        let history = try archive.history()
        #expect(try history.hasLog(from: .start))
        archive.store.objects.withLock { $0 = $0.filter { !$0.key.contains(".0-1-5.") } }
        #expect(try history.hasLog(from: .start))
        try archive.addBase(at: 2, time: 100)
        #expect(try [2, 5, 6].map { try history.hasLog(from: TestArchive.position($0)) } == [false, false, true])
    }

    @Test func `a transaction is not dated before the archive was last known to be complete`() throws {
        let archive = try TestArchive()
        let writer = try archive.writer()
        let known = Moment.now.seconds - 10
        try writer.flush(currentAt: Moment(seconds: known))
        try writer.append(TestArchive.transaction(1, at: 1000) + TestArchive.transaction(2, at: UInt32(known + 5)))
        try writer.flush(currentAt: nil)
        var reader = ArchiveReader(try archive.history(), after: .start)
        var times = [Int]()
        _ = try reader.read { item in
            if case .begin(_, let time) = item { times.append(time.seconds - known) }
            return true
        }
        #expect(times == [1, 5])
    }

    @Test func `a time after the last mark is refused, although a base backup is that new`() throws {
        let archive = try TestArchive()
        var history = try archive.history()
        archive.store.objects.withLock { $0 = $0.filter { !$0.key.contains("/marks/") } }
        try history.mark(Moment(seconds: 90))
        try archive.addBase(at: 0, time: 100)
        #expect(throws: OperationFailure.self) {
            try RestorePlan(archive.repository, .init(.time(Moment(seconds: 100)))) { _ in }
        }
    }

    @Test func `an idle master writes a mark soon after the last write, and then one a minute`() {
        var schedule = MarkSchedule()
        var last = 0
        var times = [Int]()
        for second in 1...86_400
        where schedule.isDue(
            at: Moment(seconds: second),
            lastMark: Moment(seconds: last),
            hasWritten: second <= 100,
            isAwaited: false,
            format: .second
        ) {
            last = second
            times.append(second)
        }
        #expect(times.prefix(8) == [60, 102, 106, 114, 130, 162, 222, 282] && times.count < 1450)
    }

    /// A model knows what each successful call has stored, and what the cutoff allows to expire.
    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func `a store that fails and lies loses nothing that has not expired`(seed: UInt64) throws {
        let archive = try TestArchive()
        var dice = Dice(seed: seed)
        var housekeeper = Housekeeper()
        var (writer, formerWriter): (ArchiveWriter?, ArchiveWriter?)
        var stored = UInt64(0)
        var cutoff = 0
        var bases = [(sequence: UInt64, time: Int)]()
        archive.store.behaviour.withLock { $0 = MemoryStore.Behaviour(faultShare: 0.1, dice: Dice(seed: seed + 100)) }
        func append(to writer: ArchiveWriter, count: UInt64) throws(OperationFailure) {
            for sequence in writer.history.end.sequence + 1...writer.history.end.sequence + count {
                try writer.append(TestArchive.transaction(sequence))
            }
            try writer.flush(currentAt: .now)
            stored = max(stored, writer.history.end.sequence)
        }
        for time in 1...400 {
            do throws(OperationFailure) {
                switch Int.random(in: 0..<40, using: &dice) {
                case 0:
                    formerWriter = writer
                    writer = nil
                    housekeeper = Housekeeper()
                case 1: if let former = formerWriter.take() { try append(to: former, count: 2) }
                case 2, 3: try housekeeper.compact(try archive.history())
                case 4, 5:
                    try archive.addBase(at: stored, time: time)
                    bases.append((stored, time))
                case 6:
                    cutoff = time - 120
                    let history = try archive.history()
                    try housekeeper.expire(history, bases: try history.bases(), before: Moment(seconds: cutoff))
                case 7:
                    guard let base = bases.last else { break }
                    let read = try archive.sequences(after: base.sequence)
                    #expect(read == Array((base.sequence + 1..<base.sequence + 1 + UInt64(read.count))))
                default:
                    let current: ArchiveWriter = if let taken = writer.take() { taken } else { try archive.writer() }
                    try append(to: current, count: .random(in: 1...3, using: &dice))
                    writer = current
                }
            } catch {}
        }
        archive.store.behaviour.withLock { $0.faultShare = 0 }
        try Housekeeper().compact(archive.history())
        let history = try archive.history()
        let found = try history.bases()
        #expect(
            bases.filter { $0.time > cutoff }.allSatisfy { base in found.contains { $0.time.seconds == base.time } }
        )
        // Some base backup must reach the cutoff, unless none was old enough.
        let oldest = try #require(found.last { $0.time.seconds <= cutoff } ?? found.first)
        #expect(oldest.time.seconds <= max(cutoff, bases[0].time))
        for base in found where base.time >= oldest.time { try history.read(base) }
        #expect(try archive.sequences(after: oldest.position.sequence).last ?? oldest.position.sequence >= stored)
        #expect(archive.store.behaviour.withLock { $0.overwritten }.isEmpty)
    }
}
