import AdminClient
import Testing

struct RepositoryAccessTests {
    private static let former = [
        "backup.repository": "s3://b/p", "backup.endpoint": "https://store:9000", "backup.region": "r",
        "backup.caFile": "ca", "backup.addressing": "path", "backup.accessKeyId": "id",
        "backup.serverSideEncryption": "aws:kms", "backup.kmsKeyId": "key",
    ]

    @Test(
        arguments: [
            ([:], []), (["backup.accessKeyId": "new"], []), (["backup.serverSideEncryption": "aws:kms:dsse"], []),
            (["backup.serverSideEncryption": "AES256"], ["backup.kmsKeyId"]),
            (["backup.serverSideEncryption": "none"], ["backup.kmsKeyId", "backup.serverSideEncryption"]),
            (["backup.addressing": "auto"], ["backup.addressing"]), (["backup.endpoint": "https://store:9443"], []),
            (["backup.endpoint": "https://other"], ["backup.addressing", "backup.caFile", "backup.region"]),
            (["backup.repository": "/mnt/backup"], former.keys.filter { $0 != "backup.repository" }.sorted()),
        ] as [([String: String], [String])]
    )
    func `a setting stays unless it depends on one that changes`(given: [String: String], removed: [String]) {
        let changes = RepositoryAccess.changes(
            given: given.merging(["backup.repository": "s3://b/p"]) { own, _ in own },
            former: Self.former
        )
        #expect(changes.filter { $0.value == nil && Self.former[$0.key] != nil }.keys.sorted() == removed)
    }

    @Test func `a KMS key replaces the store's own encryption`() {
        let former = ["backup.repository": "s3://b", "backup.serverSideEncryption": "AES256"]
        let changes = RepositoryAccess.changes(
            given: ["backup.repository": "s3://b", "backup.kmsKeyId": "key"],
            former: former
        )
        #expect(
            changes == ["backup.repository": "s3://b", "backup.kmsKeyId": "key", "backup.serverSideEncryption": nil]
        )
    }
}
