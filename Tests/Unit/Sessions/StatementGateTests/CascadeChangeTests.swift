import StatementGate
import Testing

struct CascadeChangeTests {
    private func change(_ sql: String) -> CascadeChange? {
        let conditions = sorted(sql).classification?.determinism.tablePreconditions ?? []
        return conditions.lazy.compactMap { if case .hasReplicableCascades(let change) = $0.requirement { change } else { nil } }.first
    }

    @Test(arguments: [
        ("", []), ("ON UPDATE CASCADE", []), ("ON DELETE NO ACTION ON UPDATE SET NULL", []), ("ON DELETE CASCADE", [true]),
        ("MATCH FULL ON UPDATE NO ACTION ON DELETE SET NULL", [true]), ("ON DELETE SET NULL ON UPDATE CASCADE", [true]),
        ("ON UPDATE SET NULL ON DELETE SET NULL", [false]), ("ON DELETE CASCADE ON UPDATE CASCADE", [false]),
    ])
    func `a foreign key is a link if its DELETE rule changes the table`(rules: String, differ: [Bool]) {
        #expect(change("ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES d.p (a) \(rules), ADD b INT")?.links.map(\.rulesDiffer) == differ)
    }

    @Test func `an index is computed if its column is virtual, or long and unique`() {
        for columns in [
            "s TEXT UNIQUE", "s VARCHAR(769), UNIQUE KEY k (s DESC)", "v INT AS (1), KEY (v)", "i INT, UNIQUE (i) USING HASH",
            "a VARCHAR(500), b NATIONAL CHAR VARYING(500), UNIQUE (a, b)", "s TEXT, UNIQUE (s(1000))", "i INT, UNIQUE KEY k TYPE HASH (i)",
        ] {
            #expect(change("CREATE TABLE t (\(columns))")?.addsComputedIndex == true, "\(columns)")
        }
        for columns in [
            "s TEXT, UNIQUE (s(9))", "s VARCHAR(768) UNIQUE", "v INT AS (1) STORED, KEY (v)", "i INT, s TEXT, UNIQUE (i), KEY (s) USING HASH",
        ] {
            #expect(change("CREATE TABLE t (\(columns))") == nil, "\(columns)")
        }
        #expect(change("CREATE UNIQUE INDEX k ON t (a, s(9))").map { [$0.keyedColumns] + $0.uniqueKeys.map(\.columns) } == [["a", "s"], ["a"]])
    }
}
