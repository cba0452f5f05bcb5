import ClusterHarness
import Glibc
import Testing

extension ClusterTier {
    /// Connection pools send such statements around every use of a connection.
    @Suite struct SessionStatementTests {
        @Test func `a statement that changes only the session runs on the next master, unless it may have committed`()
            throws
        {
            let settings = ["failover": #"{"mode": "automatic", "clientWaitMs": 20000}"#]
            try Cluster.runWithSchema(["CREATE TABLE t (i INT PRIMARY KEY)"], settings) { cluster in
                let port = Ports.next()
                let node = try cluster.add(
                    "slave3",
                    settings.merging(["mysql": #"{"listen": "off", "masterListen": "127.0.0.1:\#(port)"}"#]) { $1 }
                )
                try node.launch()
                try node.waitUntilServing()
                try waitUntil("it votes") { try node.status("members").hasSuffix("4=voter") }
                let cases: [(before: [String], sql: String, query: String, value: String?)] = [
                    (
                        ["SET autocommit=0", "INSERT INTO d.t VALUES (1)", "COMMIT"], "SET autocommit=1",
                        "@@autocommit", "1"
                    ),
                    ([], "SET NAMES latin1", "@@character_set_client", "latin1"), ([], "USE d", "DATABASE()", "d"),
                    ([], "COMMIT", "1", "1"),
                    ([], "SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE", "@@tx_isolation", "SERIALIZABLE"),
                    (
                        ["SET div_precision_increment=1"], "SET div_precision_increment=@@div_precision_increment + 1",
                        "@@div_precision_increment", "2"
                    ),
                    (["SET autocommit=0", "INSERT INTO d.t VALUES (2)"], "SET autocommit=1", "1", nil),
                ]
                let drivers = try cases.map { example in
                    let driver = try Driver(socket: nil, port: port)
                    for sql in ["DO 1"] + example.before { try driver.run(sql) }
                    return driver
                }
                try cluster.master.holdDatabase()
                let clients = zip(drivers, cases).map { driver, example in
                    nonisolated(unsafe) let session = driver
                    return Background { [sql = example.sql, query = example.query] in
                        (try? session.run(sql)) == nil ? nil : try session.run("SELECT \(query)").first
                    }
                }
                try waitUntil("all have reached the master") {
                    try cluster.master.connect().rows(".sessions").count {
                        $0.hasPrefix("1|") && $0.contains("running")
                    } >= cases.count
                }
                cluster.master.kill()
                #expect(try clients.map { try $0.value() } == cases.map(\.value))
            }
        }
    }
}
