import BinlogFormat
import ClusterModel
import ComponentHarness
import EventLoop
import LocalDatabase
import NodeCore
import ReplicationLog
import Testing

@Suite(.serialized) @LoopActor struct ReplicationLogTests {
    @Test func `a reader gets a transaction only once it is committed, and pins the rest`() async throws {
        try await withServer { server in
            try await server.sql("CREATE TABLE test.t (id INT PRIMARY KEY)")
            var positions = [try await server.position()]
            for id in 1...3 {
                try await server.sql("INSERT INTO test.t VALUES (\(id))")
                positions.append(try await server.position())
            }
            let made = try await TestContext.make([1], on: server)
            let log = made.context.replicationLog
            let applied = made.context.appliedPosition
            let all = positions
            let delivered = Held<[Position]>([])
            let failure = Held<String?>(nil)
            applied.recordPolledPosition(to: all[1])
            let reader = try await onLoop { _ in
                log.committedTransactions(after: all[0], readerID: 900) { gtid, _, isLast in
                    if isLast { delivered.value.append(Position(gtid)) }
                    return true
                } failed: {
                    failure.value = $0
                }
            }
            try await until("the reader waits for the second transaction") { applied.hasWaiters }
            #expect(delivered.value == [all[1]] && log.lowestPinnedPosition == all[1])

            applied.recordPolledPosition(to: all[2])
            try await until("the reader waits for the third transaction") {
                delivered.value.count == 2 && applied.hasWaiters
            }
            #expect(delivered.value == [all[1], all[2]] && log.lowestPinnedPosition == all[2])

            // After a change of master, another transaction may have that position.
            applied.reset()
            applied.recordPolledPosition(to: all[3])
            try await until("the reader fails") { failure.value != nil }
            #expect(reader.position == all[2] && log.lowestPinnedPosition == nil)
            try await onLoop { _ in made.end() }
        }
    }

    @Test func `a reader may pause for longer than the server's net_write_timeout`() async throws {
        try await withServer { server in
            try await server.sql("CREATE TABLE test.t (id INT PRIMARY KEY, filler TEXT)")
            let start = try await server.position()
            // The transaction exceeds the socket's buffers, so the server must wait for the reader.
            try await server.sql("INSERT INTO test.t SELECT seq, REPEAT('x', 10000) FROM test.seq_1_to_1000")
            try await server.sql("SET GLOBAL net_write_timeout = 1")
            let end = try await server.position()
            let made = try await TestContext.make([1], on: server)
            let log = made.context.replicationLog
            let events = Held(0)
            let failure = Held<String?>(nil)
            made.context.appliedPosition.recordPolledPosition(to: end)
            let reader = try await onLoop { _ in
                log.committedTransactions(after: start, readerID: 900) { _, _, _ in
                    events.value += 1
                    return events.value > 1
                } failed: {
                    failure.value = $0
                }
            }
            try await until("the reader pauses") { events.value == 1 }
            try await Task.sleep(for: .seconds(3))
            try await onLoop { _ in reader.resume() }
            try await until("the reader ends") { reader.position == end || failure.value != nil }
            #expect(failure.value == nil)
            try await onLoop { _ in
                reader.close()
                made.end()
            }
        }
    }

    @Test func `the lowest pin counts until it is released`() async throws {
        let made = try await TestContext.make([1])
        let log = made.context.replicationLog
        let low = Position(GTID("0-1-5"))
        let high = Position(GTID("0-1-9"))
        log.beginRetention { high }
        let pin = log.retainLog { low }
        #expect(log.lowestPinnedPosition == low)
        pin.release()
        #expect(log.lowestPinnedPosition == high)
        log.beginRetention { low }
        #expect(log.lowestPinnedPosition == low)
    }
}
