import BlockingClient
import ClusterModel
import Testing

@testable import BackupRepository

struct RecordedRepositoryTests {
    private func open(_ name: String) throws -> (plan: RestorePlan, gtids: [String]) {
        let root = TestArchive.goldenDirectory + "/" + name
        let repository = try Repository(
            DirectoryStore(root: root),
            location: root,
            key: TestArchive.goldenKey,
            founder: nil
        )
        let plan = try RestorePlan(repository, .init(.latest)) { _ in }
        var reader = ArchiveReader(plan.history, after: plan.base.position)
        var read = [String]()
        _ = try reader.read { item throws(OperationFailure) in
            if case .environment(let id) = item { _ = try plan.history.environment(id) }
            if case .end(let gtid) = item { read.append("\(gtid)") }
            return true
        }
        return (plan, read)
    }

    @Test func `an encrypted repository of format 1 opens, with its base backup and all its transactions`() throws {
        let (plan, read) = try open("format-1")
        #expect(plan.history.id == "20261226T163752Z-79bbc800")
        #expect([plan.base.position.description, plan.base.time.text] == ["0-1-2", "2026-12-26T16:37:55Z"])
        #expect(plan.base.bytes >> 20 == 16)
        #expect(read == ["0-1-3", "0-1-4", "0-1-5", "0-1-6"])
    }

    @Test func `an encrypted repository of format 2 opens, with its levels, mark, drill and environment`() throws {
        let (plan, read) = try open("format-2")
        #expect(
            [plan.base.position.description, plan.base.time.text, plan.base.environment.series?.description] == [
                "0-1-4", "2026-12-29T12:20:58Z", "10.11",
            ]
        )
        #expect(
            [plan.history.endTime.text, plan.history.lastDrill()?.text] == [
                "2026-12-29T12:21:42Z", "2026-12-29T12:21:00Z",
            ]
        )
        #expect(read == (5...40).map { "0-1-\($0)" })
    }
}
