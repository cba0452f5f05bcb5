import AdminAPI
import BlockingClient
import ClusterModel
import ComponentHarness
import MariaDBConnector
import Testing

@testable import Restore

/// An account's quota of queries makes a restore fail at each of its statements in turn.
struct TableRestoreTests {
    private static let schema = """
        CREATE DATABASE shop; USE shop; CREATE SEQUENCE s START WITH 7 NOCACHE;
        CREATE TABLE orders (id INT PRIMARY KEY DEFAULT NEXTVAL(s), up INT, FOREIGN KEY (up) REFERENCES orders (id));
        CREATE TABLE ledger (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES orders (id) ON DELETE CASCADE);
        CREATE PROCEDURE book(n INT) INSERT INTO ledger VALUES (n);
        CREATE TRIGGER booked /* after an order, on time */ AFTER INSERT ON orders -- once for each row
        FOR\tEACH\r\nROW CALL book(NEW.id);
        CREATE VIEW v AS SELECT id FROM ledger; CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO DO 0; INSERT INTO orders () \
        VALUES ()
        """
    private static let statementsMax = 300

    private struct Servers {
        let scratch: TestServer, live: TestServer

        func connect(_ server: TestServer, as user: String = TestServer.account.user) throws(OperationFailure)
            -> BlockingConnection
        {
            try .forLoading(
                socket: server.socket,
                name: "the server",
                user: user,
                password: TestServer.account.password
            )
        }

        /// Returns the error of a restore that may send so many statements. If it cannot clean up, it ends as a killed
        /// node's would.
        func restore(_ table: String, quota: Int = 0, cleansUp: Bool = true, meanwhile: () -> Void = {}) throws
            -> String?
        {
            try connect(live).run(
                "ALTER USER limited@localhost WITH MAX_QUERIES_PER_HOUR \(quota)",
                "FLUSH USER_RESOURCES"
            )
            let name = QualifiedName(database: "shop", table: table)
            var request = TableRestoreRequest(table: name, copy: name, target: .latest, history: nil)
            request.keepsForeignKeys = true
            request.keepsTriggers = true
            let source = TableRestore.Source(position: .start, time: Moment(seconds: 0)) {
                () throws(OperationFailure) in try connect(scratch)
            }
            var connectionCount = 0
            func connectLive() throws(OperationFailure) -> BlockingConnection {
                connectionCount += 1
                if connectionCount == 2 { meanwhile() }
                return try connect(live, as: connectionCount > 2 && cleansUp ? TestServer.account.user : "limited")
            }
            do throws(OperationFailure) {
                let result = try TableRestore(request).run(from: source, connect: connectLive) { _ in }
                #expect(
                    result.omissions.allSatisfy {
                        $0.hasPrefix("The status of the event") || $0.hasPrefix("The default of")
                    }
                )
                return nil
            } catch { return error.description }
        }

        func objects() throws -> [String] {
            try Definition.list(on: connect(live), in: "shop").filter { $0.kind != .database }.map(\.name)
        }

        /// An application's order is booked, and its keys hold.
        func requireWorking(_ insert: String) throws {
            let application = try connect(live)
            try application.run("SET foreign_key_checks = 1", "USE shop", insert)
            #expect(try application.textColumn("SELECT id FROM ledger ORDER BY id") == ["7", "8"])
            #expect(throws: OperationFailure.self) { try application.run("INSERT INTO orders VALUES (20, 99)") }
        }
    }

    private func withServers(_ body: (Servers) throws -> Void) async throws {
        try await withServer { scratch in
            try await withServer(id: 2) { live in
                try await scratch.sql(Self.schema)
                try await live.sql(
                    """
                    INSERT INTO mysql.global_priv SELECT 'localhost', 'limited', Priv FROM mysql.global_priv WHERE \
                    User = 'test' LIMIT 1; FLUSH PRIVILEGES
                    """
                )
                try body(Servers(scratch: scratch, live: live))
            }
        }
    }

    @Test(arguments: [true, false]) func `after any statement, a database has all of its tables or none`(cleansUp: Bool)
        async throws
    {
        try await withServers { servers in
            let live = try servers.connect(servers.live)
            var outcomes: Set<Bool> = []
            for quota in 1...Self.statementsMax {
                try live.run("DROP DATABASE IF EXISTS shop")
                let error = try servers.restore("", quota: quota, cleansUp: cleansUp)
                let objects = try servers.objects()
                let isPublished = objects.contains("orders") || objects.contains("ledger")
                if isPublished {
                    try servers.requireWorking("INSERT INTO orders () VALUES ()")
                    try live.run("SET foreign_key_checks = 1", "DELETE FROM shop.orders", "SET foreign_key_checks = 0")
                    #expect(try live.textValue("SELECT COUNT(*) FROM shop.ledger") == "0")
                    #expect(error?.contains("nothing was restored") != true, "\(quota)")
                } else if cleansUp {
                    #expect(objects == [], "\(quota): \(error ?? "")")
                } else {
                    #expect(throws: OperationFailure.self, "\(quota)") { try live.textValue("SELECT NEXTVAL(shop.s)") }
                    // A routine has no temporary name, so the next run cannot tell it from a client's.
                    let again = try servers.restore("")
                    #expect(
                        objects.contains("book") ? again?.contains("or drop it") == true : again == nil,
                        "\(quota): \(again ?? "")"
                    )
                }
                guard error != nil else {
                    #expect(
                        objects == ["s", "ledger", "orders", "book", "v", "booked", "e"] && outcomes == [true, false]
                    )
                    return
                }
                outcomes.insert(isPublished)
            }
            Issue.record("the restore never succeeded")
        }
    }

    @Test(arguments: [true, false]) func `after any statement, a table has its keys and triggers or is absent`(
        cleansUp: Bool
    ) async throws {
        try await withServers { servers in
            let live = try servers.connect(servers.live)
            try live.run(
                "CREATE DATABASE shop",
                "USE shop",
                "CREATE TABLE ledger SELECT 7 AS id",
                "CREATE PROCEDURE book(n INT) INSERT INTO ledger VALUES (n)"
            )
            for quota in 1...Self.statementsMax {
                guard try servers.restore("orders", quota: quota, cleansUp: cleansUp) != nil else {
                    #expect(try servers.objects() == ["ledger", "orders", "book", "booked"])
                    return try servers.requireWorking("INSERT INTO orders VALUES (8, 7)")
                }
                let objects = try servers.objects()
                #expect(cleansUp ? objects == ["ledger", "book"] : !objects.contains("orders"), "\(quota): \(objects)")
            }
            Issue.record("the restore never succeeded")
        }
    }

    @Test func `a table that a client creates meanwhile stays, and nothing is published`() async throws {
        try await withServers { servers in
            let live = try servers.connect(servers.live)
            let error = try servers.restore("") {
                try? live.run("CREATE DATABASE shop", "CREATE TABLE shop.orders SELECT 'mine' AS owner")
            }
            #expect(
                error?.contains("already exists") == true && error?.hasSuffix("nothing was restored") == true,
                "\(error ?? "")"
            )
            #expect(try servers.objects() == ["orders"] && live.textValue("SELECT owner FROM shop.orders") == "mine")
        }
    }
}
