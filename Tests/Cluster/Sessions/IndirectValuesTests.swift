import ClusterHarness
import Testing

extension ClusterTier {
    /// What is a session's own, read where the statement's text does not say so: in functions, views, triggers and
    /// procedures.
    @Suite struct IndirectValuesTests {
        /// Two connections for everybody.
        private func run(slaves: Int = 1, _ body: (Cluster) throws -> Void) throws {
            try Cluster.run(slaves: slaves, ["pool": #"{"connectionsMax": 2}"#]) { cluster in
                let client = try cluster.master.connect()
                try client.ok("CREATE DATABASE d")
                try client.ok("CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, v INT)")
                for value in [
                    "LAST_INSERT_ID()", "ROW_COUNT()", "FOUND_ROWS()", "@@warning_count", "@x", "@@last_gtid",
                ] {
                    let name = value.filter { $0.isLetter || $0 == "_" }.lowercased()
                    try client.ok("CREATE FUNCTION d.f_\(name)() RETURNS TEXT RETURN \(value)")
                    try client.ok("CREATE PROCEDURE d.p_\(name)() SELECT \(value)")
                }
                try client.ok("CREATE VIEW d.direct AS SELECT LAST_INSERT_ID() AS v")
                try client.ok("CREATE VIEW d.byFunction AS SELECT d.f_last_insert_id() AS v")
                try client.ok("CREATE VIEW d.counts AS SELECT ROW_COUNT() AS r, FOUND_ROWS() AS f")
                try cluster.waitForSlaves()
                try body(cluster)
            }
        }

        private static let readsID = [
            "SELECT d.f_last_insert_id()", "SELECT * FROM d.direct", "SELECT * FROM d.byFunction",
            "SELECT v FROM (SELECT * FROM d.direct) AS x",
        ]

        @Test func `LAST_INSERT_ID is the session's own wherever it is read, on either role`() throws {
            try run { cluster in
                for node in cluster.nodes {
                    let reader = try node.connect()
                    let other = try node.connect()
                    var own: String?
                    // Often enough for the reads to be taken for fast ones.
                    for round in 0..<30 {
                        if round % 10 == 0 { own = try reader.ok("INSERT INTO d.t (v) VALUES (1)").fields["insert_id"] }
                        try other.ok("INSERT INTO d.t (v) VALUES (2)")
                        for sql in Self.readsID {
                            #expect(try reader.value(sql) == own, "\(sql) on \(node.name), round \(round)")
                        }
                        let new = try node.connect()
                        #expect(
                            try new.value(Self.readsID[round % Self.readsID.count]) == "0",
                            "a new session has none"
                        )
                    }
                }
            }
        }

        @Test func `sql_auto_is_null finds the row that the session inserted last, on either role`() throws {
            try run { cluster in
                for node in cluster.nodes {
                    let client = try node.connect()
                    try client.ok("SET sql_auto_is_null = 1")
                    let own = try client.ok("INSERT INTO d.t (v) VALUES (1)").fields["insert_id"]
                    #expect(try client.value("SELECT id FROM d.t WHERE id IS NULL") == own, "\(node.name)")
                }
            }
        }

        @Test func `functions, procedures and views show nothing of what another session left`() throws {
            try run(slaves: 0) { cluster in
                let names = ["row_count", "found_rows", "warning_count", "x", "last_gtid"]
                let calls = names.flatMap { ["SELECT d.f_\($0)()", "CALL d.p_\($0)()"] } + ["SELECT * FROM d.counts"]
                var wanted: [String: [String]] = [:]
                for sql in calls { wanted[sql] = try cluster.master.connect().rows(sql) }
                for sql in calls {
                    let other = try cluster.master.connect()
                    try other.ok("INSERT INTO d.t (v) SELECT seq FROM d.seq_1_to_7")
                    try other.ok("SELECT 1/0 FROM d.seq_1_to_5")
                    #expect(try cluster.master.connect().rows(sql) == wanted[sql], "\(sql)")
                }
            }
        }
    }
}
