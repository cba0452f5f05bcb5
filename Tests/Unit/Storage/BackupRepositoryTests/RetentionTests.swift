import ClusterModel
import Testing

@testable import BackupRepository

struct RetentionTests {
    private func open() throws -> Repository { try Repository(MemoryStore(), location: "memory", key: nil, creatingFor: ("ddb", "id")) }

    @Test func `retention keeps the newest base backup before the cutoff, and the log after it`() throws {
        let history = try History(creating: "h", in: open(), after: .start)
        for number: UInt64 in 1...4 {
            let last = GTID(domain: 0, server: 1, sequence: number * 10)
            try history.repository.write("h/base/\(number)/manifest", fields: ["position": "0-1-\(number * 10 - 5)", "time": "\(number * 100)"])
            let name = History.Segment.objectName(first: number * 10 - 9, upload: "u", part: 0, end: (last, Moment(seconds: 1)))
            try history.repository.write("h/" + name, [])
        }
        try history.expire(before: Moment(seconds: 299))
        #expect(try history.bases().map(\.name) == ["2", "3", "4"])
        var kept: [UInt64] = []
        try history.forEachSegment(after: 0) {
            kept.append($0.last.sequence)
            return true
        }
        #expect(kept == [20, 30, 40])
    }

    @Test func `a base backup from a wrong clock neither hides a later one nor expires an earlier one`() throws {
        let history = try History(creating: "h", in: open(), after: .start)
        for (sequence, time) in [(10, 200), (20, 9000), (30, 5), (40, 400)] {
            try history.repository.write("h/base/\(padded(time, 4))/manifest", fields: ["position": "0-1-\(sequence)", "time": "\(time)"])
        }
        try history.expire(before: Moment(seconds: 100))
        #expect(try history.bases().map(\.position.sequence) == [10, 20, 30, 40])
        #expect(try RestorePlan(history.repository, target: .latest).base.position.sequence == 40)
        #expect(try RestorePlan(history.repository, target: .time(Moment(seconds: 200))).base.position.sequence == 10)
        try history.expire(before: Moment(seconds: 250))
        #expect(try history.bases().map(\.position.sequence) == [10, 20, 30, 40])
    }

    @Test func `a base backup from the future does not make an earlier history the latest`() throws {
        let repository = try open()
        for (id, time) in [("a", Moment.now.seconds + 86_400), ("b", Moment.now.seconds + 30)] {
            _ = try History(creating: id, in: repository, after: .start)
            try repository.write("\(id)/base/\(padded(time, 10))/manifest", fields: ["position": "0-1-1", "time": "\(time)"])
        }
        #expect(try RestorePlan(repository, target: .latest).history.id == "b")
    }

    @Test func `a base backup from the future neither stops expiry nor counts for the schedule`() throws {
        let history = try History(creating: "h", in: open(), after: .start)
        for (sequence, time) in [(10, 100), (20, Moment.now.seconds + 86_400), (30, 300), (40, 400)] {
            try history.repository.write("h/base/\(padded(time, 10))/manifest", fields: ["position": "0-1-\(sequence)", "time": "\(time)"])
        }
        #expect(try history.baseTimes().map(\.seconds) == [100, 300, 400])
        try history.expire(before: Moment(seconds: 350))
        #expect(try history.bases().map(\.position.sequence) == [30, 40])
    }
}
