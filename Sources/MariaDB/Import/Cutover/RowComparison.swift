import AdminAPI
import BlockingClient
import Synchronization

/// Compares the rows of tables in a snapshot of each side.
final class RowComparison: Sendable {
    /// A table that DDL has changed meanwhile has no entry.
    typealias Outcome = [QualifiedName: [ImportDifference]]
    private typealias Checksums = [Table.Checksum]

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
            guard let (index, sums) = zip(theirs, ours).enumerated().first(where: { $1.0 != $1.1 }) else {
                outcome[table.qualifiedName] = []
                continue
            }
            let name: String = "\(table.qualifiedName):\(index == 0 ? "rows" : "history")"
            outcome[table.qualifiedName] = [
                ImportDifference(name, source: Self.describe(sums.0), cluster: Self.describe(sums.1))
            ]
        }
        return outcome
    }

    private static func describe(_ checksum: Table.Checksum) -> String {
        "\(checksum.rowCount) rows with the checksum \(checksum.sum.isEmpty ? "0" : checksum.sum)"
    }

    /// Returns nil if the server does not have the table in this form.
    private static func checksums(of table: Table, on server: BlockingConnection) throws(OperationFailure) -> Checksums?
    {
        do throws(OperationFailure) {
            return try Table.Checksum.read(
                [table.checksumSQL(), table.historyChecksumSQL].compactMap(\.self).joined(separator: " UNION ALL "),
                on: server
            )
        } catch {
            guard error.isFromChangedTable else {
                throw error.explaining("the rows of \(table.quotedName) cannot be read")
            }
            return nil
        }
    }
}
