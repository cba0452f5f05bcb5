import AdminAPI
import BlockingClient
import Synchronization

/// Compares the rows of tables in a snapshot of each side.
final class RowComparison: Sendable {
    /// A table that DDL has changed meanwhile has no entry.
    typealias Outcome = [QualifiedName: [ImportDifference]]
    private typealias Checksums = [[String]]

    private let tables: [Table]
    private let snapshot: SourceSnapshot
    private let locked: [QualifiedName: Checksums]
    private let hasEnded: Atomic<Bool> = Atomic(false)

    /// Reads the source's non-transactional tables, and lets its clients write to them again.
    init(_ tables: [Table], _ snapshot: SourceSnapshot) throws(OperationFailure) {
        var locked: [QualifiedName: Checksums] = [:]
        for table in tables where !table.isTransactional {
            locked[table.qualifiedName] = try Self.checksums(of: table, on: snapshot.connection(for: table))
        }
        try snapshot.unlock()
        self.tables = tables
        self.snapshot = snapshot
        self.locked = locked
    }

    /// - Parameters:
    ///   - target: a connection to a cluster that is at the snapshot's position.
    ///   - meanwhile: is called again and again until the comparison has ended.
    func run(on target: BlockingConnection, _ progress: ImportProgress, meanwhile: () throws(OperationFailure) -> Void)
        throws(OperationFailure)
        -> Outcome
    {
        try target.run("SET SESSION sql_log_bin=0", "START TRANSACTION WITH CONSISTENT SNAPSHOT", "SAVEPOINT start")
        let outcome: Pending<Outcome> = Pending { [self] () throws(OperationFailure) in
            defer {
                // The follower may be waiting for a metadata lock of this transaction.
                try? target.run("ROLLBACK")
                hasEnded.store(true, ordering: .releasing)
            }
            return try compare(on: target, progress)
        }
        while !hasEnded.load(ordering: .acquiring) { try meanwhile() }
        return try outcome.value()
    }

    private func compare(on target: BlockingConnection, _ progress: ImportProgress) throws(OperationFailure) -> Outcome
    {
        var outcome: Outcome = [:]
        for (index, table) in tables.enumerated() {
            try progress.checkInterruption()
            progress.describe("comparing \(table.quotedName) (\(index + 1) of \(tables.count))")
            let theirs: Checksums? =
                if table.isTransactional { try Self.checksums(of: table, on: snapshot.connection(for: table)) } else {
                    locked[table.qualifiedName]
                }
            try snapshot.releaseTables()
            let ours: Checksums? = try Self.checksums(of: table, on: target)
            try target.run("ROLLBACK TO SAVEPOINT start")
            guard let theirs, let ours else { continue }
            // If the current rows differ, their times do too.
            let index: Int? = theirs.indices.first { theirs[$0] != ours[$0] }
            outcome[table.qualifiedName] =
                index.map { index in
                    let sides: [String] = [theirs[index], ours[index]].map {
                        "\($0[0]) rows with the checksum \($0[1].isEmpty ? "0" : $0[1])"
                    }
                    return [
                        ImportDifference(
                            "\(table.qualifiedName):\(index == 0 ? "rows" : "history")",
                            source: sides[0],
                            cluster: sides[1]
                        )
                    ]
                } ?? []
        }
        return outcome
    }

    /// Returns nil if the server does not have the table in this form.
    private static func checksums(of table: Table, on server: BlockingConnection) throws(OperationFailure) -> Checksums?
    {
        do throws(OperationFailure) {
            return try server.textRows(
                [table.checksumSQL(), table.historyChecksumSQL].compactMap(\.self).joined(separator: " UNION ALL ")
            )
        } catch {
            guard error.isFromChangedTable else {
                throw error.explaining("the rows of \(table.quotedName) cannot be read")
            }
            return nil
        }
    }
}
