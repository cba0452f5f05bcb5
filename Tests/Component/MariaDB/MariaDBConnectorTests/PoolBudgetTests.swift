import ComponentHarness
import EventLoop
import MariaDBConnector
import Testing

@Suite(.serialized, .server)
@LoopActor struct PoolBudgetTests {
    /// Pools as two loops have them, of so many connections together.
    private func pools(_ connectionsMax: Int) async throws -> [ConnectionPool] {
        let server = try #require(TestServer.shared)
        return try await onLoop { loop in
            let budget = PoolBudget(connectionsMax: connectionsMax)
            return (0..<2).map { _ in
                let pool = ConnectionPool(
                    loop,
                    limits: PoolLimits(connectionsMax: connectionsMax, idleMs: 60_000, waitMs: 10_000),
                    budget: budget
                )
                pool.use(server.target())
                return pool
            }
        }
    }

    @Test func `what one pool gives back another one's callers get`() async throws {
        let pools = try await pools(2)
        let first = PoolCallers()
        let second = PoolCallers()
        try await onLoop { _ in for name in ["a", "b"] { first.ask(pools[0], name) } }
        try await until("both") { first.connections.count == 2 }
        try await onLoop { _ in second.ask(pools[1], "waits") }
        try await onLoop { _ in first.giveBack(pools[0], "a") }
        try await until("the other pool's", within: 5) { second.connections.count == 1 }
        #expect(pools[0].budget.inUseCount == 2 && pools[0].budget.idleCount == 0)
        try await onLoop { _ in
            first.giveBack(pools[0], "b")
            second.giveBack(pools[1], "waits")
            for pool in pools { pool.close() }
        }
        #expect(pools[0].budget.inUseCount == 0)
        try await until("all are closed") { pools[0].budget.idleCount == 0 }
    }

    @Test(arguments: [1, 2, 3]) func `a pool whose callers never end does not keep another out`(connectionsMax: Int)
        async throws
    {
        let pools = try await pools(connectionsMax)
        let busy = PoolCallers()
        let other = PoolCallers()
        try await onLoop { _ in for number in 0..<200 { busy.ask(pools[0], "\(number)") } }
        try await until("as many as there are") { busy.connections.count == connectionsMax }
        try await onLoop { _ in other.ask(pools[1], "waits") }
        // Each is given back after a moment, and there is always a next one.
        let isServed = try await untilServed(other, busy, pools[0])
        #expect(isServed)
        #expect(pools[0].hasBlockedWaiters)
        try await onLoop { _ in for pool in pools { pool.close() } }
        try await onLoop { _ in
            for name in busy.connections.keys.sorted() { busy.giveBack(pools[0], name) }
            other.giveBack(pools[1], "waits")
        }
    }

    private func untilServed(_ other: PoolCallers, _ busy: PoolCallers, _ pool: ConnectionPool) async throws -> Bool {
        for _ in 0..<150 where other.connections.isEmpty {
            try await Task.sleep(for: .milliseconds(5))
            try await onLoop { _ in if let name = busy.connections.keys.min() { busy.giveBack(pool, name) } }
        }
        return !other.connections.isEmpty
    }
}
