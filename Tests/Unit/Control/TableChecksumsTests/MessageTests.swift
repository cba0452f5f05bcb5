import ClusterModel
import JSONCoding
import Testing

@testable import TableChecksums

@Suite struct MessageTests {
    private static let name = TableName(database: "a`b", table: "t")
    private static let range = KeyRange(after: Key(["1", "6162"]), through: Key(["2", ""]))
    private static let shape = TableSchema(
        kind: .table,
        definition: "CREATE TABLE …",
        engine: "InnoDB",
        isTransactional: true,
        columns: [
            ColumnSchema(name: "id", type: "int"),
            ColumnSchema(name: "s", type: "varchar", characterSet: "utf8mb4", collation: "utf8mb4_bin"),
            ColumnSchema(name: "f", type: "float"), ColumnSchema(name: "e", type: "enum"),
        ],
        index: "PRIMARY",
        key: [
            ColumnSchema(name: "id", type: "int"),
            ColumnSchema(name: "s", type: "varchar", characterSet: "utf8mb4", collation: "utf8mb4_bin"),
        ]
    )

    @Test(arguments: [
        VerifyRequest.prepareSnapshot, .listNodes, .pauseApplying, .endSnapshot, .snapshot(atLeast: 7), .snapshotAt(8),
        .readSchema(name, atLeast: 9), .listTables(database: nil, table: nil, after: nil),
        .listTables(database: "d", table: "t", after: TableName(database: "d", table: nil)),
        .findBoundary(table: name, range: range, row: 500), .checksum(table: name, range: .all),
        .checksum(table: name, range: range),
        .listRows(table: name, range: KeyRange(after: Key(["1", "61"])), rowsMax: 400),
        .storeDifferences(KnownDifferences()),
        .storeDifferences(
            KnownDifferences([.init(.max, name), .init(.unassigned, TableName(database: "a\nb\t'", table: nil))])
        ),
    ])
    func `a request is read as it was written`(request: VerifyRequest) {
        #expect(JSON.decode(JSON.encode(request)) == request)
    }

    @Test(arguments: [
        VerifyRequest.findBoundary(table: name, range: .all, row: 0), .listRows(table: name, range: .all, rowsMax: 401),
    ])
    func `a request beyond the limits is refused`(request: VerifyRequest) { #expect(!request.isWellFormed) }

    @Test(arguments: ["2\0d", "x\0d\0t\0", "2\0d\0t"])
    func `malformed differences are refused`(text: String) { #expect(KnownDifferences(text: text) == nil) }

    @Test func `a shape is read as it was written`() {
        let reply = VerifyReply(Self.shape, sequence: 12)
        #expect(JSON.decode(JSON.encode(reply)) == reply)
        #expect(reply.schema == Self.shape)
        #expect(reply.appliedSequence == 12)
        #expect(VerifyReply(nil, sequence: 3).schema == nil)
        #expect(VerifyReply(nil, sequence: 3).appliedSequence == 3)
    }

    @Test(arguments: [
        VerifyError.schemaChanged("1412"), .positionMissed, .catchUpTimedOut("x"), .busy, .failed("y"), .nodeLost("z"),
    ])
    func `a problem is read as it was written`(problem: VerifyError) {
        #expect(JSON.decode(JSON.encode(problem)) == problem)
    }

    @Test func `statements name a range by its key`() throws {
        let sql = ChecksumSQL(Self.name, Self.shape)
        #expect(
            try #require(sql.selectBoundaryKey(Self.range, row: 500)) == """
                SELECT `id`,HEX(`s`) FROM `a``b`.`t` FORCE INDEX (`PRIMARY`) WHERE `id`>=1 AND \
                (`id`>1 OR (`id`=1 AND `s`>_utf8mb4 X'6162' COLLATE utf8mb4_bin)) AND `id`<=2 AND \
                (`id`<2 OR (`id`=2 AND `s`<=_utf8mb4 X'' COLLATE utf8mb4_bin)) ORDER BY `id`,`s` LIMIT 499,1
                """
        )
        #expect(
            try #require(sql.selectChecksum(.all)).contains(
                """
                CONCAT_WS('|',COALESCE(CONCAT(LENGTH(`id`),':',`id`),'N'),COALESCE(CONCAT(LENGTH(CAST(`s` AS \
                BINARY)),':',CAST(`s` AS BINARY)),'N'),
                """
            )
        )
    }

    @Test(arguments: [["1' OR '1", "61"], ["1", "6"], ["1", "6z"], ["1"], ["", "61"], ["1;", "61"]])
    func `a bound that is no key makes no statement`(parts: [String]) {
        #expect(ChecksumSQL(Self.name, Self.shape).selectChecksum(KeyRange(after: Key(parts))) == nil)
    }

    @Test func `definitions differ in words`() {
        let column = ColumnSchema(name: "id", type: "bigint")
        let other = TableSchema(kind: .table, definition: "x", columns: [column])
        #expect(Self.shape.describeDifference(other) == "column id bigint here, id int on the master")
        #expect(
            other.describeDifference(TableSchema(kind: .table, definition: "x", columns: []))
                == "column id bigint is missing here"
        )
        #expect(
            TableSchema(kind: .table, definition: "a\n  KEY b\n)").describeDifference(
                TableSchema(kind: .table, definition: "a\n  KEY c\n)")
            )
                == "its definition differs: KEY c here, KEY b on the master"
        )
    }

    @Test func `the next AUTO_INCREMENT is no part of a definition`() {
        #expect(
            SchemaQueries.withoutAutoIncrement(
                "CREATE TABLE `t` (\n  `AUTO_INCREMENT=5 x` int\n) ENGINE=InnoDB AUTO_INCREMENT=41 CHARSET=utf8mb4"
            )
                == "CREATE TABLE `t` (\n  `AUTO_INCREMENT=5 x` int\n) ENGINE=InnoDB CHARSET=utf8mb4"
        )
    }
}
