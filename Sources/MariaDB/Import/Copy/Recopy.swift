import AdminAPI
import BlockingClient

/// Copies the stale objects again, as of a position at which the follower pauses.
struct Recopy {
    let cluster: TargetCluster
    let record: ImportRecord
    let progress: ImportProgress
    /// Nil if the source is not followed.
    let follower: BinlogFollower?

    /// Does one round of the work. DDL can make further objects stale meanwhile.
    func advance() throws(OperationFailure) {
        // The snapshot locks tables on the source until the follower has reached it.
        if let follower, try !follower.catchUp(within: .seconds(1)) { return }
        let stale: StaleObjects = if let follower { follower.stale } else { try StaleObjects(cluster, record) }
        guard stale.needsCopy else { return }
        let names: Set<QualifiedName> = stale.tables
        let server: ImportSource = try record.source(cluster)
        let source: BlockingConnection = try server.connect()
        func isWanted(_ definition: Definition) -> Bool {
            definition.kind.isProgram || definition.kind == .database || names.contains(definition.qualifiedName)
        }
        let image: SourceImage = try SourceImage.take(
            of: server,
            source,
            timeoutSeconds: InitialCopy.timeoutSeconds,
            definitions: isWanted
        ) {
            () throws(OperationFailure) in
            try (Table.all(on: source) + Table.timeZoneTables(on: source)).filter { names.contains($0.qualifiedName) }
        }
        if let follower, try !follower.follow(for: .seconds(5), until: image.snapshot.position) { return }
        // The image has no reliable definition of a table that DDL has named meanwhile.
        let spoiled: Set<QualifiedName> = stale.tables.subtracting(names).union(image.changed.intersection(names))
        let copy: ObjectCopy.Outcome = try ObjectCopy(image, spoiled: spoiled, from: source, cluster, record, progress)
            .run(replacing: names)
        follower?.objectsWereCopied(names)
        try stale.copyEnded(
            spoiled: copy.spoiled,
            readPositions: copy.readPositions,
            with: [.notes: record.notes(adding: copy.notes, dropping: ImportRecord.isAboutRefusedObject)]
        )
    }
}
