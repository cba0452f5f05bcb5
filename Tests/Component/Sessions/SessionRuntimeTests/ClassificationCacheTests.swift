import StatementGate
import Testing

@testable import SessionRuntime

@Suite struct ClassifiedTextsTests {
    @Test func `a known text is read anew in another mode`() throws {
        var texts = ClassificationCache()
        let sql = Array(#"SELECT '\' FOR UPDATE -- '"#.utf8)
        for _ in 0..<2 {
            #expect(
                try texts.classification(sql, mode: .standard, prepared: PreparedStatements()).get().statementClass
                    == .read
            )
            let other = LexicalMode(sqlMode: "NO_BACKSLASH_ESCAPES")
            #expect(
                try texts.classification(sql, mode: other, prepared: PreparedStatements()).get().statementClass
                    == .lockingRead
            )
        }
    }

    @Test func `EXECUTE does what the session has prepared`() throws {
        var texts = ClassificationCache()
        var prepared = PreparedStatements()
        func read(_ sql: String) throws -> Classification {
            try texts.classification(Array(sql.utf8), mode: .standard, prepared: prepared).get()
        }
        #expect(try read("EXECUTE s").statementClass == .opaque)
        for (text, statementClass) in [("DELETE FROM t", StatementClass.write), ("DROP TABLE t", .drop)] {
            prepared.recordPreparations(try read("PREPARE s FROM '\(text)'"))
            #expect(try read("EXECUTE s").statementClass == statementClass)
        }
    }
}
