import StatementGate
import Testing

@Suite struct DigestTextTests {
    private func text(_ sql: String) throws -> String {
        let bytes = Array(sql.utf8)
        let what = try bytes.withUnsafeBytes { try classify($0, mode: .standard, prepared: PreparedStatements()).get() }
        return DigestText(bytes, mode: .standard, classes: what.classes).text
    }

    private func shape(_ sql: String) throws -> UInt64 {
        try Array(sql.utf8).withUnsafeBytes { try classify($0, mode: .standard, prepared: PreparedStatements()).get() }
            .shapeHash
    }

    @Test func `values, comments, layout and the lengths of lists are gone`() throws {
        #expect(
            try text("SELECT  t.a/*x*/FROM `t`\nWHERE b>='it''s' AND c IN(1,\"y\" , 0x1f); -- z")
                == "SELECT t.a FROM `t` WHERE b >= ? AND c IN (?, ...)"
        )
        #expect(try text("DO a IN (1)") == text("DO a IN (1, 2)"))
        #expect(try text("INSERT INTO t VALUES (1,'a'),(-2,NULL),(3,'c')") == text("INSERT INTO t VALUES (?, ?)"))
        #expect(
            try text("SELECT a - 1, @@port, @b := -.5 FROM t WHERE c IS NULL")
                == "SELECT a - ?, @@port, @b := ? FROM t WHERE c IS NULL"
        )
        for row in ["(1,'a'),", "(22,NULL),", "(DEFAULT, _binary X'00'),"] {
            #expect(
                try text("INSERT INTO t VALUES " + String(repeating: row, count: 99_999) + "(1,2) RETURNING id")
                    == "INSERT INTO t VALUES (?, ...) RETURNING id"
            )
        }
    }

    @Test(arguments: [
        ("SAVEPOINT `s140474406792064_x1`", "SAVEPOINT `?`"), ("ROLLBACK TO sa_savepoint_12", "ROLLBACK TO ?"),
        ("SAVEPOINT before_import", "SAVEPOINT before_import"),
        ("SELECT a FROM tmp_550e8400_e29b_41d4_a716_446655440000", "SELECT a FROM tmp_?"),
        ("SELECT anon_12.a FROM tmp_5f3a9c1e77b2d, wp_2_posts", "SELECT anon_?.a FROM tmp_?, wp_2_posts"),
        ("DO a BETWEEN -3 AND -1, b + -1, TRUE, N'x' 'y'", "DO a BETWEEN ? AND ?, b + ?, ?, ..."),
        ("DO CASE WHEN (a = 1) THEN -1 WHEN (a = 2) THEN NULL ELSE NULL END", "DO CASE WHEN (a = ?) THEN ? ELSE ? END"),
        ("SELECT a FROM t WHERE a = 1 OR a = 2 OR a = 3 LIMIT 1", "SELECT a FROM t WHERE a = ? OR ... LIMIT ?"),
        ("SELECT a FROM t WHERE b AND a = 1 OR a = 2", "SELECT a FROM t WHERE b AND a = ? OR a = ?"),
        ("DO (a, b) IN ((1, 2), (3, 4))", "DO (a, b) IN ((?, ...))"),
        (
            "SELECT a, a FROM t ORDER BY 2 DESC, f(7, 8), 1 LIMIT 5, 6",
            "SELECT a, a FROM t ORDER BY 2 DESC, f (?, ...), 1 LIMIT ?, ..."
        ),
    ])
    func `generated names and repetitions are gone, and nothing else`(sql: String, expected: String) throws {
        #expect(try text(sql) == expected)
    }

    @Test(arguments: [60, 5000, 100_000])
    func `any other difference makes two texts, however long they are`(count: Int) throws {
        func select(changing place: Int?, _ end: String) -> String {
            let columns = (0..<count).map { "`customer`.`\($0 == place ? "other" : "column")_\($0)`" }
            return "SELECT \(columns.joined(separator: ", ")) FROM `customer` \(end)"
        }
        let all =
            ["WHERE id = 1", "WHERE n = 1", "ORDER BY 1", "ORDER BY 2"].map { select(changing: nil, $0) }
            + [1, count / 2, count - 2].map { select(changing: $0, "WHERE id = 1") }
        let texts = try all.map(text)
        #expect(Set(texts).count == all.count && texts.allSatisfy { $0.utf8.count <= 1024 })
        #expect(try Set(all.map(shape)).count == all.count)
        #expect(texts[0].contains("FROM `customer` WHERE id = ?"))
        #expect(try text(select(changing: nil, "WHERE id = -22")) == texts[0])
    }

    @Test func `no password is left, however it is quoted`() throws {
        #expect(try text("CREATE USER a IDENTIFIED BY hunter2") == "CREATE USER ...")
        #expect(try text("CHANGE MASTER TO MASTER_PASSWORD=hunter2") == "CHANGE MASTER ...")
        #expect(try !text("EXECUTE IMMEDIATE 'SET PASSWORD = PASSWORD(''hunter2'')'").contains("hunter"))
    }
}
