import ClusterHarness
import Dispatch
import Glibc
import Synchronization
import Testing

extension ClusterTier {
    @Suite struct LostCommitTests {
        /// Drivers on the nodes that live are told of each COMMIT what became of it, also where its master died under
        /// it.
        @Test func `a COMMIT under way when the master dies is answered with what became of it`() throws {
            try Cluster.run(["failover": #"{"mode": "automatic", "clientWaitMs": 20000}"#]) { cluster in
                try waitUntil("all vote") { try cluster.master.status("members") == "1=voter 2=voter 3=voter" }
                try cluster.master.connect().ok("CREATE DATABASE d")
                try cluster.master.connect().ok("CREATE TABLE d.t (v BIGINT PRIMARY KEY)")
                try cluster.waitForSlaves()
                // A kill can fall between the commits of all drivers. Such a round is checked too, but does not count.
                var hitCount = 0
                for round in 0..<8 where hitCount < 3 {
                    let leader = try cluster.waitForLeader()
                    let load = CommittingLoad(on: cluster.nodes.filter { $0 !== leader }, round: round)
                    try waitUntil("commits go on") { load.count >= 40 }
                    let killedAt = DispatchTime.now()
                    leader.kill()
                    let goal = load.count + 40
                    try waitUntil("commits go on", within: 60) { load.count >= goal }
                    let told = load.end()
                    #expect(told.unknown.isEmpty, "\(told.unknown)")
                    if told.answered.contains(where: { $0.from < killedAt && $0.to > killedAt }) { hitCount += 1 }
                    let there = Set(
                        try cluster.waitForLeader().connect().run("SELECT v FROM d.t").rows.compactMap {
                            $0.first.flatMap { $0 }.flatMap { Int($0) }
                        }
                    )
                    for commit in told.answered { #expect(there.contains(commit.value) == commit.isDone, "\(commit)") }
                    try leader.launch()
                    try leader.waitUntilServing()
                    try cluster.requireSameEverywhere()
                }
                #expect(hitCount == 3, "too few kills fell into a COMMIT")
            }
        }
    }
}

/// Drivers that commit one transaction after another, and write down what each COMMIT was answered.
private final class CommittingLoad: Sendable {
    struct Commit: Sendable {
        let value: Int
        let isDone: Bool
        let from, to: DispatchTime
    }

    struct Told: Sendable {
        var answered: [Commit] = []
        var unknown: [String] = []
    }

    private static let driversOnEach = 6
    private let told = Mutex(Told())
    private let isOver = Atomic(false)
    private let group = DispatchGroup()

    init(on nodes: [NodeProcess], round: Int) {
        for (index, node) in nodes.enumerated() {
            for number in 0..<Self.driversOnEach {
                let socket = node.driverSocket
                let first = (round * 100 + index * Self.driversOnEach + number) * 1_000_000
                // Python's drivers switch autocommit off; others say BEGIN.
                let opening = number % 2 == 0 ? "SET autocommit=0" : nil
                DispatchQueue(label: "driver").async(group: group) {
                    self.write(to: socket, from: first, opening: opening)
                }
            }
        }
    }

    var count: Int { told.withLock { $0.answered.count } }

    func end() -> Told {
        isOver.store(true, ordering: .relaxed)
        group.wait()
        return told.withLock { $0 }
    }

    private func write(to socket: String, from first: Int, opening: String?) {
        var value = first
        while !isOver.load(ordering: .relaxed) {
            do throws(DriverError) {
                let driver = try Driver(socket: socket, database: "d")
                if let opening { try driver.run(opening) }
                while !isOver.load(ordering: .relaxed) {
                    value += 1
                    try transact(value, by: driver, saysBegin: opening == nil)
                }
            } catch { note { $0.unknown.append("\(value): \(error)") } }
        }
    }

    private func transact(_ value: Int, by driver: Driver, saysBegin: Bool) throws(DriverError) {
        do throws(DriverError) {
            if saysBegin { try driver.run("BEGIN") }
            try driver.run("INSERT INTO t VALUES (\(value))")
        } catch {
            // Rolled back before COMMIT.
            guard error.number == 1213 else { throw error }
            try driver.run("ROLLBACK")
            return
        }
        let from = DispatchTime.now()
        var isDone = value % 5 != 0
        do throws(DriverError) { try driver.run(isDone ? "COMMIT" : "ROLLBACK") } catch {
            guard error.number == 1213 else { throw error }
            isDone = false
        }
        let commit = Commit(value: value, isDone: isDone, from: from, to: .now())
        note { $0.answered.append(commit) }
    }

    private func note(_ change: (inout Told) -> Void) { told.withLock { change(&$0) } }
}
