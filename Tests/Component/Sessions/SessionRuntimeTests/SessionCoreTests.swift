import Authentication
import ClusterModel
import ComponentHarness
import EventLoop
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import NodeCore
import Testing
import TextProtocol

@testable import SessionRuntime

/// Gate, route and execution of a session's statements, without a socket or another process than the database's.
@Suite(.serialized, .server)
@LoopActor struct SessionCoreTests {
    private let server: TestServer

    init() throws { server = try #require(TestServer.shared) }

    private func statement(_ text: String) -> ClientRequest { .sql(Array(text.utf8)) }

    /// Sends a request and waits for its reply.
    private func ask(_ client: MemoryClient, _ text: String) async throws -> MemoryClient.Reply {
        try await ask(client, statement(text))
    }

    private func ask(_ client: MemoryClient, _ request: ClientRequest) async throws -> MemoryClient.Reply {
        let before = client.replies.count
        try await onLoop { _ in client.send(request) }
        return try await until("the reply to \(request)") {
            client.replies.count > before ? client.replies[before] : nil
        }
    }

    /// Gives it a node, and ends that.
    private func with(_ role: Role, _ body: (TestNode, MemoryClient) async throws -> Void) async throws {
        let node = try await TestNode.start(role, on: server)
        defer { node.end() }
        try await body(node, node.connect())
    }

    /// A slave's node, and the master's that it forwards to: both on one database.
    private func withBoth(_ body: (_ master: TestNode, _ slave: TestNode, MemoryClient) async throws -> Void)
        async throws
    {
        try await with(.master) { master, _ in
            let address = try master.listen()
            try await with(.slave) { slave, client in
                slave.change { $0.masterAddress = address }
                try await body(master, slave, client)
            }
        }
    }

    // MARK: Results

    @Test func `results keep their columns, flags and words, here and from the master`() async throws {
        try await server.sql(
            """
            CREATE OR REPLACE TABLE test.kept (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20) CHARACTER SET \
            latin1, price DECIMAL(9,2))
            """
        )
        try await withBoth { master, _, forwarded in
            for client in [master.connect(), forwarded] {
                let insert = try await ask(client, "INSERT INTO test.kept (name, price) VALUES ('é', 1.50), (NULL, 2)")
                #expect(insert.error == nil && insert.end.affectedRows == 2 && insert.end.insertID > 0)
                #expect(
                    String(decoding: insert.end.infoMessage, as: UTF8.self) == "Records: 2  Duplicates: 0  Warnings: 0"
                )
                let begin = try await ask(client, "BEGIN")
                #expect(begin.end.status?.contains(.inTransaction) == true)
                let read = try await ask(client, "SELECT name, price FROM test.kept ORDER BY id DESC LIMIT 2")
                #expect(read.rows == [[nil, "2.00"], ["é", "1.50"]])
                #expect(read.columns.map(\.decimals) == [0, 2] && read.columns.map(\.type) == [253, 246])
                // Schema and table are in it, too.
                #expect(String(decoding: read.columns[0].payload, as: UTF8.self).contains("kept"))
                #expect(try await ask(client, "ROLLBACK").error == nil)
            }
        }
    }

    @Test func `a client that reads nothing holds its own rows up, and no other's`() async throws {
        try await withBoth { master, _, forwarded in
            for client in [master.connect(), forwarded] {
                client.rowsMax = 10
                try await onLoop { _ in
                    client.send(statement("BEGIN"), statement("SELECT seq, REPEAT('x', 1000) FROM test.seq_1_to_20000"))
                }
                try await until("the pause") { client.isFull }
                #expect(try await ask(master.connect(), "SELECT 1").rows == [["1"]])
                #expect(client.replies.count == 1)
                try await onLoop { _ in client.read() }
                #expect(
                    try await until("the rows") { client.replies.count == 2 ? client.replies[1].rows.count : nil }
                        == 20000
                )
                client.leave()
            }
        }
    }

    @Test func `requests that come together are answered in their order`() async throws {
        try await with(.master) { _, client in
            let requests = (0..<200).map { $0 % 7 == 3 ? .command(.ping) : statement("SELECT \($0)") }
            try await onLoop { _ in for request in requests { client.send(request) } }
            try await until("all replies") { client.replies.count == 200 }
            for (number, reply) in client.replies.enumerated() {
                #expect(
                    number % 7 == 3 ? reply.fields.first == .bareKey("pong") : reply.rows == [["\(number)"]],
                    "\(number)"
                )
            }
        }
    }

    // MARK: Roles

    @Test func `a slave refuses what its role may not do, and has the master do the rest`() async throws {
        try await server.sql("CREATE OR REPLACE TABLE test.routed (a INT)")
        try await withBoth { master, slave, client in
            for (text, code) in [
                ("DROP TABLE test.routed", "DROP-REFUSED"), ("CREATE DATABASE x", "DATABASE-REFUSED"),
                ("CREATE USER u", "ADMIN-REFUSED"),
            ] {
                #expect(try await ask(client, text).code == code, "\(text)")
            }
            #expect(master.service.sessions.count == 1, "nothing was forwarded yet")
            #expect(try await ask(client, "INSERT INTO test.routed VALUES (1)").end.affectedRows == 1)
            #expect(master.service.sessions.count == 2)
            // What it wrote there it waits for here.
            slave.common.appliedPosition.recordPolledPosition(to: try await server.position())
            #expect(try await ask(client, "SELECT COUNT(*) FROM test.routed").rows == [["1"]])
        }
    }

    @Test func `a statement that needs a master waits for one, and runs once on whoever that is`() async throws {
        try await server.sql("CREATE OR REPLACE TABLE test.waited (a INT)")
        try await with(.slave) { node, client in
            #expect(try await ask(client, "INSERT INTO test.waited VALUES (0)").code == "MASTER-UNREACHABLE")
            try await onLoop { _ in client.send(statement("INSERT INTO test.waited VALUES (1)")) }
            // It becomes master itself.
            let target = server.target()
            try await onLoop { _ in
                node.change {
                    $0.statementRole = .master
                    $0.roleChangeCount = 1
                }
                node.service.use(
                    ClientDatabase(
                        target: target,
                        defaults: node.service.environment.defaults,
                        administratorAccount: TestServer.account,
                        grantingAccount: TestServer.account
                    )
                )
                node.service.masterChanged()
            }
            #expect(
                try await until("the write") { client.replies.count == 2 ? client.replies[1].end.affectedRows : nil }
                    == 1
            )
            #expect(try await server.sql("SELECT GROUP_CONCAT(a) FROM test.waited").firstField == "1")
        }
    }

    @Test func `writes wait while the master is changed, and are refused where they would only wait for others`()
        async throws
    {
        try await server.sql("CREATE OR REPLACE TABLE test.held (a INT)")
        try await with(.master) { node, client async throws in
            node.change { $0.delaysWrites = true }
            #expect(try await ask(client, "INSERT INTO test.held VALUES (1)").code == "NOT-READY")
            #expect(try await ask(client, "SELECT COUNT(*) FROM test.held").rows == [["0"]], "reads go on")
            node.change {
                $0.delaysWrites = false
                $0.writeRefusal = ReplyError(.noQuorum, "too few")
            }
            #expect(try await ask(client, "INSERT INTO test.held VALUES (1)").code == "NO-QUORUM")
            node.change { $0.writeRefusal = nil }
            #expect(try await ask(client, "INSERT INTO test.held VALUES (1)").end.affectedRows == 1)
        }
    }

    // MARK: Losses

    @Test func `an acknowledgement that is lost on its way is told as not known, and what belongs to it is not run`()
        async throws
    {
        try await server.sql("CREATE OR REPLACE TABLE test.unsure (a INT)")
        try await withBoth { master, _, client in
            #expect(try await ask(client, "BEGIN").error == nil)
            try await onLoop { _ in
                client.send(
                    statement("INSERT INTO test.unsure SELECT SLEEP(30)"),
                    statement("INSERT INTO test.unsure VALUES (2)")
                )
            }
            try await until("the statement") {
                master.service.sessions.values.contains {
                    $0.sessionRow.databaseConnectionID != nil && $0.sessionRow.state == .running
                }
            }
            try await onLoop { _ in for session in Array(master.service.sessions.values) { session.client?.close() } }
            try await until("both replies") { client.replies.count == 3 }
            #expect(client.replies.dropFirst().map(\.code) == ["CONNECTION-LOST", "CONNECTION-LOST"])
            #expect(try await ask(client, "INSERT INTO test.unsure VALUES (3)").code == "CONNECTION-LOST")
            #expect(try await ask(client, "ROLLBACK").error == nil)
            #expect(try await server.sql("SELECT COUNT(*) FROM test.unsure").firstField == "0")
        }
    }

    // MARK: Promises

    @Test func `a linearizable read asks once for all that came by then, and runs only where that is applied`()
        async throws
    {
        try await with(.master) { node, client in
            #expect(try await ask(client, .command(.consistency(.linearizable))).error == nil)
            try await onLoop { _ in client.send(statement("SELECT 1"), statement("SELECT 2"), statement("SELECT 3")) }
            try await until("the reads") { client.replies.count == 4 }
            #expect(node.confirmations == 1)
            node.confirmed = nil
            #expect(try await ask(client, "SELECT 4").code == "NO-QUORUM")
            node.confirmed = GTID("0-1-1000000").map { Position($0) }
            try await onLoop { _ in client.send(statement("SELECT 5")) }
            try await until("it waits") { node.common.appliedPosition.hasWaiters }
            node.common.appliedPosition.recordPolledPosition(to: try #require(node.confirmed))
            #expect(try await until("the read") { client.replies.count == 6 ? client.replies[5].rows : nil } == [["5"]])
        }
    }

    @Test func `a client that goes leaves nothing running, and no place taken`() async throws {
        try await with(.master) { node, client in
            try await onLoop { _ in client.send(statement("SELECT SLEEP(30)")) }
            try await until("the statement") { node.common.poolBudget.inUseCount == 1 }
            try await onLoop { _ in client.leave() }
            #expect(node.common.slots.clientCount == 0)
            try await until("its end") { node.common.poolBudget.inUseCount == 0 }
            let running = "SELECT COUNT(*) FROM information_schema.processlist WHERE info LIKE 'SELECT SLEEP(30)%'"
            let server = server
            for _ in 0..<100 { if try await server.sql(running).firstField == "0" { return } }
            Issue.record("it still runs")
        }
    }
}
