import LocalDatabase
import Testing

struct TableKeysTests {
    private let number: [String?] = ["n", "int", nil, nil], text: [String?] = ["a`b", "varchar", "1000", "4000"]

    @Test func `long strings are indexed by a prefix`() {
        #expect(
            TableKeys(table: ["InnoDB", "5"], columns: [number, text], indexes: []).indexColumnsSQL
                == "`n`, `a``b`(191)"
        )
    }

    @Test func `the index does not begin like another one, which a foreign key may need`() {
        #expect(
            TableKeys(table: ["InnoDB", "5"], columns: [number, text], indexes: [["n", "0"]]).indexColumnsSQL
                == "`a``b`(191), `n`"
        )
        #expect(TableKeys(table: ["InnoDB", "5"], columns: [number], indexes: [["n", "0"]]).indexColumnsSQL == nil)
    }

    @Test func `other engines and spatial columns get no index`() {
        #expect(TableKeys(table: ["CSV", "5"], columns: [number], indexes: []).indexColumnsSQL == nil)
        #expect(
            TableKeys(table: ["InnoDB", "5"], columns: [["p", "point", nil, nil]], indexes: []).indexColumnsSQL == nil
        )
    }
}
