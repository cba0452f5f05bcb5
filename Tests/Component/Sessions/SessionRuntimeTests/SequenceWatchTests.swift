import EventLoop
import LocalDatabase
import MySQLProtocol
import StatementGate
import Testing

@testable import SessionMachine
@testable import SessionRuntime

@Suite struct SequenceWatchTests {
    /// Returns the name of the keeper for which the statement's reply waits.
    private func keeper(of sql: String, beganNs: UInt64, _ watch: SequenceWatch) async throws -> String? {
        var texts = ClassificationCache()
        let kind = try texts.classification(Array(sql.utf8), mode: .standard, prepared: PreparedStatements()).get()
        guard watch.mayConcern(kind, beganNs: beganNs),
            let (use, keeper) = watch.use(
                by: Statement(Array(sql.utf8), kind), beganNs: beganNs, hasSucceeded: true, LocalState(), mode: .standard, generation: 0,
                mayReadViews: false)
        else { return nil }
        let (outcomes, continuation) = AsyncStream.makeStream(of: SequenceWatch.Outcome.self)
        await keeper(use) { continuation.yield($0) }
        continuation.finish()
        for await case .failed(let name) in outcomes { return name }
        return nil
    }

    @Test(arguments: ["SELECT NEXTVAL(d.s)", "SELECT d.f()", "INSERT INTO d.t VALUES ()"])
    func `a late reply goes to the keeper of the run in which its statement began`(sql: String) async throws {
        let watch = SequenceWatch()
        let reach = SequenceReach([SequenceName(database: "d", name: "s")])
        watch.publish(reach) { $1(.failed(reason: "stopped")) }
        // The node becomes a slave, and then master again.
        watch.beginRun(nowNs: 100)
        #expect(try await keeper(of: sql, beganNs: 99, watch) == "stopped")
        #expect(try await keeper(of: sql, beganNs: 101, watch) == nil)
        watch.beginRun(nowNs: 200)
        watch.publish(reach) { $1(.failed(reason: "new")) }
        #expect(try await keeper(of: sql, beganNs: 99, watch) == "stopped")
        #expect(try await keeper(of: sql, beganNs: 201, watch) == "new")
    }
}
