import BlockingClient
import ClusterModel
import Testing

@testable import BackupRepository

struct RecordedRepositoryTests {
    @Test func `an encrypted repository of format 1 opens, with its base backup and all its transactions`() throws {
        let root = #filePath.split(separator: "/").dropLast().map { "/" + $0 }.joined() + "/Golden/format-1"
        let repository = try Repository(DirectoryStore(root: root), location: root, key: Array("the key of a test repository".utf8), creatingFor: nil)
        let plan = try RestorePlan(repository, target: .latest)
        #expect(plan.history.id == "20261226T163752Z-79bbc800")
        #expect([plan.base.position.description, plan.base.time.text] == ["0-1-2", "2026-12-26T16:37:55Z"])
        #expect(plan.base.bytes >> 20 == 16)
        var (reader, read) = (ArchiveReader(plan.history, after: plan.base.position), [String]())
        _ = try reader.read { item in
            if case .end(let gtid) = item { read.append("\(gtid)") }
            return true
        }
        #expect(read == ["0-1-3", "0-1-4", "0-1-5", "0-1-6"])
    }
}
