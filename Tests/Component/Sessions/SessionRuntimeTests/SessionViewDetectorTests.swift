import ComponentHarness
import EventLoop
import MariaDBConnector
import Testing

@testable import SessionRuntime

/// Whether reads may share connections: not while a view may read what is each session's own.
@Suite(.serialized, .server)
@LoopActor struct SessionViewsTests {
    @Test func `the server's own views keep no reads apart, one that calls a function does`() async throws {
        let server = try #require(TestServer.shared)
        #expect(try await server.sql("SELECT COUNT(*) > 40 FROM information_schema.views WHERE table_schema = 'sys'").firstField == "1")
        let (marks, target) = (SessionViewFlag(), server.target())
        let control = try await onLoop { loop in
            let control = ControlConnection(loop)
            control.setTarget(target)
            return control
        }
        let views = SessionViewDetector(control, marks)
        func settle(_ exist: Bool) async throws {
            try await onLoop { _ in marks.requestCheck() }
            try await until("it is known") { marks.pendingCheckCount == 0 }
            #expect(marks.mayExist == exist)
        }
        try await settle(false)
        try await server.sql("CREATE VIEW test.own AS SELECT LAST_INSERT_ID() AS id")
        try await settle(true)
        try await server.sql("DROP VIEW test.own; CREATE VIEW test.plain AS SELECT 1 AS id")
        try await settle(false)
        try await server.sql("CREATE FUNCTION test.f() RETURNS INT RETURN LAST_INSERT_ID(); CREATE VIEW test.called AS SELECT test.f() AS id")
        try await settle(true)
        withExtendedLifetime(views) { control.setTarget(nil) }
    }
}
