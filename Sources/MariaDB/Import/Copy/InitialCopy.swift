import AdminAPI
import BlockingClient

/// Copies the source as of one binlog position. After any interruption, it starts again on a cluster that
/// `ImportedObjects` has emptied.
struct InitialCopy {
    static let timeoutSeconds: UInt32 = 120

    let cluster: TargetCluster
    let record: ImportRecord
    let progress: ImportProgress

    func run() throws(OperationFailure) {
        progress.describe("reading the schema")
        let server: ImportSource = try record.source(cluster)
        let source: BlockingConnection = try server.connect()
        // The cluster's empty databases get the source's collations.
        for database in try Definition.list(on: source) where database.kind == .database {
            try record.connection.run("DROP DATABASE IF EXISTS \(database.quotedName)")
        }
        let image: SourceImage = try SourceImage.take(
            of: server,
            source,
            timeoutSeconds: Self.timeoutSeconds,
            definitions: { _ in true }
        ) {
            () throws(OperationFailure) in try Table.imported(from: source)
        }
        let copy: ObjectCopy.Outcome = try ObjectCopy(
            image,
            spoiled: image.changed,
            from: source,
            cluster,
            record,
            progress
        ).run(replacing: [])
        progress.describe("copying the settings")
        var notes: [String] = try SourceSettings(server, source, cluster).copy(record) + copy.notes
        notes += try SourceCheck.leftOut(from: source, to: record.connection).map {
            "The import has left out \($0.things), because \($0.reason)."
        }
        let phase: ImportPhase = source.isMariaDB ? .following : .copied
        try StaleObjects(cluster, record).copyEnded(
            spoiled: copy.spoiled,
            readPositions: copy.readPositions,
            with: [
                .phase: phase.rawValue, .position: image.snapshot.position?.description ?? "",
                .notes: ImportRecord.encode(notes),
            ]
        )
    }
}
