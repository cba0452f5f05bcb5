import ComponentHarness
import EventLoop
import MariaDBConnector
import Testing

@testable import SessionRuntime

struct SharedReadingsTests {
    @LoopActor private final class Caller {
        let connection: ControlConnection
        private(set) var events: [String] = []
        private let loop: EventLoop
        private lazy var readings = SharedReadings(loop, connection) { self.events.append("ended") }

        init(_ loop: EventLoop) {
            self.loop = loop
            connection = ControlConnection(loop)
        }

        func read(_ name: String, _ statements: [String]) {
            readings.read(statements) { rows in
                self.events.append("\(name): \(rows?.map { $0[0][0] ?? "NULL" }.joined(separator: ",") ?? "failed")")
            }
        }
    }

    @Test func `equal requests share a reading until it begins, and readings do not interleave`() async throws {
        try await withServer { server in
            let target = server.target(setup: ["SET @count = 0"])
            let counting = ["SELECT @count := @count + 1", "SELECT @count := @count + 1"]
            let caller = try await onLoop { loop in
                let caller = Caller(loop)
                caller.connection.setTarget(target)
                caller.read("first", counting)
                caller.read("wrong", ["SELECT nothing"])
                caller.read("other", counting + ["SELECT 0"])
                caller.read("equal", counting)
                // This turn follows the one in which the first reading begins.
                loop.after(milliseconds: 0) { caller.read("late", counting) }
                return caller
            }
            let events = try await until("all are answered") { caller.events.count == 9 ? caller.events : nil }
            let expected = [
                "ended", "first: 1,2", "equal: 1,2", "ended", "wrong: failed", "ended", "other: 3,4,0", "ended",
                "late: 5,6",
            ]
            #expect(events == expected)
            try await onLoop { _ in caller.connection.setTarget(nil) }
        }
    }

    @Test func `each request fails while there is no database`() async throws {
        let caller = try await onLoop { loop in
            let caller = Caller(loop)
            for number in 0..<1000 { caller.read("any", ["SELECT \(number)"]) }
            return caller
        }
        let events = try await until("all are answered") { caller.events.count == 2000 ? caller.events : nil }
        #expect(Set(events) == ["ended", "any: failed"])
    }
}
