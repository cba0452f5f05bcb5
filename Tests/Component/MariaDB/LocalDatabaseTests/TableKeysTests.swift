import LocalDatabase
import SchemaCatalog
import Testing

struct TableKeysTests {
    private let number: [String?] = ["n", "1", "int", "int(11)", nil, nil]
    private let text: [String?] = ["a`b", "2", "varchar", "varchar(1000)", "1000", "4000"]

    private func indexSQL(_ columns: [[String?]], engine: String = "InnoDB", indexed: [String] = []) throws -> String? {
        let name: [String?] = ["test", "t"]
        let tables = TableQuery(where: "TRUE", [.columns, .indexes]).tables(in: [
            [name + ["BASE TABLE", engine]], columns.map { name + $0 }, indexed.map { name + [$0, "BTREE", $0] },
        ])
        return TableKeys(try #require(tables.first)).indexColumnsSQL
    }

    @Test func `long strings are indexed by a prefix`() throws {
        #expect(try indexSQL([number, text]) == "`n`, `a``b`(191)")
    }

    @Test func `the index does not begin like another one, which a foreign key may need`() throws {
        #expect(try indexSQL([number, text], indexed: ["n"]) == "`a``b`(191), `n`")
        #expect(try indexSQL([number], indexed: ["n"]) == nil)
    }

    @Test func `other engines and spatial columns get no index`() throws {
        #expect(try indexSQL([number], engine: "CSV") == nil)
        #expect(try indexSQL([["p", "1", "point", "point", nil, nil]]) == nil)
    }
}
