import AdminAPI
import BlockingClient
import Dispatch
import Synchronization
import SystemIO

/// Compares the source's objects and rows with the cluster's at one binlog position, while both sides continue.
struct Comparison {
    /// A checksum returns nothing until it has read its whole table.
    private static let timeoutSeconds: UInt32 = 6 * 3600
    private static let listedMax: Int = 10

    private final class Outcome: Sendable {
        let result: Mutex<Result<[String], OperationFailure>?> = Mutex(nil)
    }

    let server: ImportSource
    let cluster: TargetCluster
    let progress: ImportProgress
    /// Nil if the source is not followed.
    let follower: BinlogFollower?
    /// The names in the import's notes, which include the objects that were left out.
    let notes: [String]

    /// Throws if the two sides differ.
    func run() throws(OperationFailure) {
        let source = try server.connect()
        let target = try cluster.connect(nil)
        let objects = try Definition.list(on: source).map(\.label)
        let tables = try Table.all(on: source)
        let snapshot = try SourceSnapshot(server, tables: tables, timeoutSeconds: Self.timeoutSeconds)
        var sums: [String: [[String]]] = [:]
        for table in tables where !table.isTransactional {
            sums[table.quotedName] = try snapshot.connection(for: table).textRows(table.checksumSQL())
        }
        try snapshot.unlock()
        if let follower, try !follower.follow(for: .seconds(60), until: snapshot.position) {
            throw OperationFailure("the cluster did not catch up in 60 s")
        }
        try target.run("START TRANSACTION WITH CONSISTENT SNAPSHOT", "SAVEPOINT start")
        let missing = Set(objects).symmetricDifference(try Definition.list(on: target).map(\.label)).filter { label in
            !label.hasPrefix("database ") && !notes.contains { $0.hasPrefix("The \(label) was left out") }
        }
        try report(missing.sorted().map { "only one side has the \($0)" })

        let outcome = Outcome()
        DispatchQueue(label: "ddbnode.import-compare").async { [sums, progress] in
            let result = Result { () throws(OperationFailure) in
                try Self.differences(tables, snapshot, target, sums, progress)
            }
            outcome.result.withLock { $0 = result }
        }
        while true {
            if let result = outcome.result.withLock(\.self) { return try report(result.get()) }
            if let follower {
                try follower.follow(for: .milliseconds(10))
            } else {
                SystemThread.pause(milliseconds: 10)
            }
        }
    }

    private static func differences(
        _ tables: [Table], _ snapshot: SourceSnapshot, _ target: BlockingConnection, _ sums: [String: [[String]]],
        _ progress: ImportProgress
    ) throws(OperationFailure) -> [String] {
        // The follower may be waiting for a metadata lock of this transaction.
        defer { try? target.run("ROLLBACK") }
        var found: [String] = []
        for (index, table) in tables.enumerated() {
            try progress.checkInterruption()
            progress.describe("comparing \(table.quotedName) (\(index + 1) of \(tables.count))")
            let theirs =
                if let sum = sums[table.quotedName] { sum } else {
                    try snapshot.connection(for: table).textRows(table.checksumSQL())
                }
            try snapshot.releaseTables()
            let ours = try target.textRows(table.checksumSQL())
            try target.run("ROLLBACK TO SAVEPOINT start")
            guard ours != theirs else { continue }
            found.append(
                "the rows of \(table.quotedName) differ (\(theirs.first?.first ?? "") on the source, \(ours.first?.first ?? "") on the cluster)"
            )
        }
        return found
    }

    private func report(_ differences: [String]) throws(OperationFailure) {
        guard !differences.isEmpty else { return }
        throw OperationFailure(
            differences.prefix(Self.listedMax).joined(separator: "; ")
                + ". Unless DDL ran meanwhile, run ddbnode import abort, and start again")
    }
}
