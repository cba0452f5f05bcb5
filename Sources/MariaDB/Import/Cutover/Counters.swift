import AdminAPI
import BlockingClient
import ClusterModel

/// The next values of AUTO_INCREMENT columns and of sequences.
///
/// A write that fails or rolls back uses a value up without a trace in the binlog, so these can be copied and compared
/// only while the source is read-only.
enum Counters {
    private struct Counter: Sendable {
        /// A sequence has the values of its row.
        var values: [String]
        let isSequence: Bool
        let tableBytes: Int
        let options: String

        var next: String { values.first ?? "" }
    }

    /// The server rebuilds a table with a long unique key to change its counter. Writes must not wait for a larger one.
    private static let rebuiltBytesMax: Int = 16 << 20

    /// The values that the source has cached are skipped, as at its restart.
    static func copySequence(_ name: QualifiedName, from source: BlockingConnection, to target: BlockingConnection)
        throws(OperationFailure)
    {
        try store(source.textRows("SELECT * FROM \(name.quoted)").first ?? [], in: name, on: target)
    }

    private static func store(_ row: [String], in sequence: QualifiedName, on target: BlockingConnection)
        throws(OperationFailure)
    {
        try target.run(
            """
            INSERT INTO \(sequence.quoted) VALUES \
            (\(row.compactMap { Int128($0)?.description }.joined(separator: ", ")))
            """
        )
    }

    /// Gives the cluster the source's values, and returns those that still differ.
    static func copy(from source: BlockingConnection, to target: BlockingConnection) throws(OperationFailure)
        -> [ImportDifference]
    {
        let pending: Pending<[QualifiedName: Counter]> = Pending { () throws(OperationFailure) in try read(on: source) }
        let found: Result<[QualifiedName: Counter], OperationFailure> = Result { () throws(OperationFailure) in
            try read(on: target)
        }
        let theirs: [QualifiedName: Counter] = try pending.value()
        var ours: [QualifiedName: Counter] = try found.get()
        let differing: [QualifiedName: Counter] = theirs.filter {
            ours[$0.key] != nil && ours[$0.key]?.values != $0.value.values
        }
        guard !differing.isEmpty else { return [] }
        for (name, counter) in differing {
            if counter.isSequence {
                try store(counter.values, in: name, on: target)
            } else if let next = UInt64(counter.next) {
                let algorithm: String = counter.tableBytes > rebuiltBytesMax ? ", ALGORITHM=NOCOPY" : ""
                let limits: String = "SET STATEMENT lock_wait_timeout=1, system_versioning_alter_history=KEEP FOR"
                // The server drops this option from a table unless the statement repeats it.
                let kept: String =
                    ours[name]?.options.split(separator: " ").first { $0.hasPrefix("page_checksum=") }.map { ", \($0)" }
                    ?? ""
                try? target.run("\(limits) ALTER TABLE \(name.quoted) AUTO_INCREMENT=\(next)\(kept)\(algorithm)")
            }
        }
        ours = try read(on: target)
        return differing.compactMap { name, counter in
            let values: [String] = ours[name]?.values ?? [Catalog.absent]
            let next: String = values.first ?? ""
            let ourNumber: UInt64 = UInt64(next) ?? 0
            let theirNumber: UInt64 = UInt64(counter.next) ?? .max
            // InnoDB keeps a counter above the greatest value of its column, which another engine may not have done.
            let isAhead: Bool = !counter.isSequence && ourNumber > theirNumber
            return values == counter.values || isAhead
                ? nil : ImportDifference("\(name):next-value", source: counter.next, cluster: next)
        }
    }

    private static func read(on server: BlockingConnection) throws(OperationFailure) -> [QualifiedName: Counter] {
        var counters: [QualifiedName: Counter] = [:]
        let rows: [[String]] = try server.textRows(
            """
            SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_TYPE, AUTO_INCREMENT, DATA_LENGTH + INDEX_LENGTH, CREATE_OPTIONS \
            FROM information_schema.TABLES WHERE \(Table.isImported("TABLE_SCHEMA")) AND TABLE_TYPE <> 'VIEW' AND \
            (AUTO_INCREMENT IS NOT NULL OR TABLE_TYPE = 'SEQUENCE')
            """
        )
        let listed: [(QualifiedName, Counter)] = rows.decode { row in
            let name: QualifiedName = QualifiedName(row: &row)
            let isSequence: Bool = row.text() == "SEQUENCE"
            let counter: Counter = Counter(
                values: [row.text()],
                isSequence: isSequence,
                tableBytes: row.number() ?? 0,
                options: row.text()
            )
            return (name, counter)
        }
        for (name, var counter) in listed {
            if counter.isSequence { counter.values = try server.textRows("SELECT * FROM \(name.quoted)").first ?? [""] }
            counters[name] = counter
        }
        return counters
    }
}
