import ComponentHarness
import EventLoop
import LocalDatabase
import MySQLProtocol
import StatementGate
import Testing

@testable import SessionMachine
@testable import SessionRuntime

@Suite(.serialized, .server) struct SequenceWatchTests {
    /// Returns the name of the keeper for which the statement's reply waits.
    private func keeper(of sql: String, beganNs: UInt64, _ watch: SequenceWatch) async throws -> String? {
        var texts = ClassificationCache()
        let kind = try texts.classification(Array(sql.utf8), mode: .standard, prepared: PreparedStatements()).get()
        guard watch.mayConcern(kind),
            let (use, keeper) = watch.use(
                by: Statement(Array(sql.utf8), kind),
                beganNs: beganNs,
                LocalState(),
                mode: .standard
            )
        else { return nil }
        let (outcomes, continuation) = AsyncStream.makeStream(of: SequenceWatch.Outcome.self)
        await keeper(use) { continuation.yield($0) }
        continuation.finish()
        for await case .failed(let name) in outcomes { return name }
        return nil
    }

    @Test(arguments: ["SELECT NEXTVAL(d.s)", "SELECT d.f()", "INSERT INTO d.t VALUES ()"])
    func `a late reply goes to the keeper of the run in which its statement began`(sql: String) async throws {
        let server = try #require(TestServer.shared)
        try await server.sql(
            """
            CREATE OR REPLACE DATABASE d; CREATE SEQUENCE d.s; CREATE TABLE d.t (i INT DEFAULT NEXTVAL(d.s));
            CREATE FUNCTION d.f() RETURNS INT RETURN NEXTVAL(d.s)
            """
        )
        let watch = SequenceWatch(try await server.readSchema().shared)
        watch.publish { $1(.failed(reason: "stopped")) }
        // The node becomes a slave, and then master again.
        watch.beginRun(nowNs: 100)
        #expect(try await keeper(of: sql, beganNs: 99, watch) == "stopped")
        #expect(try await keeper(of: sql, beganNs: 101, watch) == nil)
        watch.beginRun(nowNs: 200)
        watch.publish { $1(.failed(reason: "new")) }
        #expect(try await keeper(of: sql, beganNs: 99, watch) == "stopped")
        #expect(try await keeper(of: sql, beganNs: 201, watch) == "new")
    }

    @Test func `a keeper is still called after 300,000 statements`() async throws {
        let watch = SequenceWatch(try await #require(TestServer.shared).readSchema().shared)
        watch.publish { $1(.failed(reason: "reached")) }
        var texts = ClassificationCache()
        let sql = Array("DROP TABLE t".utf8)
        let statement = Statement(
            sql,
            try texts.classification(sql, mode: .standard, prepared: PreparedStatements()).get()
        )
        for _ in 0..<300_000 { _ = watch.use(by: statement, beganNs: 0, LocalState(), mode: .standard) }
        #expect(try await keeper(of: "CREATE SEQUENCE d.s", beganNs: 0, watch) == "reached")
    }
}
