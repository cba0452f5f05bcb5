import StatementGate
import Testing

@Suite struct DigestTextTests {
    private func text(_ sql: String) throws -> String {
        let bytes = Array(sql.utf8)
        let what = try bytes.withUnsafeBytes { try classify($0, mode: .standard, prepared: PreparedStatements()).get() }
        return DigestText.of(bytes, mode: .standard, classes: what.classes)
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
        #expect(try text("SELECT " + String(repeating: "a,", count: 5000) + "a").utf8.count == 1024)
        for row in ["(1,'a'),", "(22,NULL),"] {
            #expect(
                try text("INSERT INTO t VALUES " + String(repeating: row, count: 999) + "(1,2)")
                    == "INSERT INTO t VALUES ..."
            )
        }
    }

    @Test func `no password is left, however it is quoted`() throws {
        #expect(try text("CREATE USER a IDENTIFIED BY hunter2") == "CREATE USER ...")
        #expect(try text("CHANGE MASTER TO MASTER_PASSWORD=hunter2") == "CHANGE MASTER ...")
        #expect(try !text("EXECUTE IMMEDIATE 'SET PASSWORD = PASSWORD(''hunter2'')'").contains("hunter"))
    }
}
