import ClusterModel
import SchemaCatalog
import TableChecksums
import Testing

struct DefinitionTests {
    private func name(_ text: String) -> DefinitionName { DefinitionName(.table, database: "d", name: text) }

    private func page(
        _ digests: KeyValuePairs<String, String>,
        end: String? = nil,
        trait: DefinitionPage.Entry.Trait? = nil
    ) -> DefinitionPage {
        var page = DefinitionPage()
        page.entries = digests.map { DefinitionPage.Entry(name($0.key), digest: $0.value, trait: trait) }
        page.end = end.map(name)
        return page
    }

    @Test func `two pages are compared only as far as both reach`() {
        let (details, end) = page(["a": "1", "c": "1", "d": "1"], end: "d").differences(
            from: page(["a": "2", "b": "1", "c": "1"], end: "c")
        )
        #expect(
            details == [name("a"): "its definition differs", name("b"): "it is here, and not on the master"]
                && end == name("c")
        )
    }

    @Test func `an expired event and a damaged table are no difference`() {
        #expect(page(["a": "1"], trait: .expiring).differences(from: page([:])).details.isEmpty)
        #expect(page(["a": ""], trait: .unreadable).differences(from: page(["a": "1"])).details.isEmpty)
        #expect(
            page(["a": "1"], trait: .expiring).differences(from: page(["a": "2"], trait: .expiring)).details.count == 1
        )
    }

    @Test(arguments: DefinitionName.Kind.allCases)
    func `a known difference keeps its object in the released format`(kind: DefinitionName.Kind) throws {
        let object = DefinitionName(kind, database: "d", name: "x (table)")
        let node = try #require(NodeID("2"))
        let table = TableName(database: "d", table: "x (table)")
        let known = try #require(
            KnownDifferences(text: KnownDifferences([.init(node, object.entry), .init(node, table)]).serialized)
        )
        #expect(known.definitions(on: node) == [object] && known.ofTables.tables == [table])
    }

    @Test func `named objects are compared first, and only once the slave has applied them`() {
        var queue = ComparisonQueue()
        let whole = DefinitionPage.Start(DefinitionScope(.tables, database: "d"))
        let one = DefinitionPage.Start(name("t").scope)
        queue.add([whole], sequence: 1)
        queue.add([one, one], sequence: 5)
        #expect(!queue.hasWork(applied: 0, nowMs: 0))
        #expect((1...3).map { _ in queue.takeNext(applied: 5, nowMs: 0) } == [one, whole, nil])

        let migration = ["a", "b", "c", "d"].map { DefinitionPage.Start(name($0).scope) }
        queue.add(migration, sequence: 0)
        #expect(Set((1...2).map { _ in queue.takeNext(applied: 0, nowMs: 0) }) == [migration.first, migration.last])
    }

    @Test func `a rewritten table stays pending for a slave that was absent, and after further DDL`() throws {
        let present = try #require(NodeID("2"))
        let absent = try #require(NodeID("3"))
        let table = TableName(database: "d", table: "t")
        var pending = PendingRowComparisons()
        pending.add(table, slaves: [present, absent])
        pending.began([table])
        pending.finished(missing: [absent], nowMs: 0)
        #expect(
            pending.dueTables(replicating: [present], nowMs: 60_000).isEmpty
                && pending.dueTables(replicating: [absent], nowMs: 60_000) == [table]
        )
        pending.began([table])
        pending.add(table, slaves: [present])
        pending.finished(missing: [], nowMs: 0)
        #expect(pending.dueTables(replicating: [present], nowMs: 0) == [table])
    }
}
