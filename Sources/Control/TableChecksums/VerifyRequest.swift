/// A request from the node that coordinates a verification to a participant. It is sent as a keyword followed by fields.
package enum VerifyRequest: Hashable, Sendable {
    /// List the cluster's nodes. Sent to the master, which learns of new members first.
    case listNodes
    /// Rotate the binlog file if it is large, so that a snapshot's position can be found quickly. Sent to the master.
    case prepareSnapshot
    /// List one page of the table and database names that follow `after`.
    case listTables(database: String?, table: String?, after: TableName?)
    /// Return the table's schema once the node has applied the sequence number `atLeast`. With 0, the node does not wait.
    case readSchema(TableName, atLeast: UInt64)
    /// Briefly pause applying after the transactions already passed to the database. Sent to a slave.
    case pauseApplying
    /// Open a consistent snapshot once the node has applied the sequence number `atLeast`. Sent to the master.
    case snapshot(atLeast: UInt64)
    /// Open a consistent snapshot at exactly the given sequence number, then resume applying. Sent to a paused slave.
    case snapshotAt(UInt64)
    case endSnapshot
    /// `findBoundary`, `checksum` and `listRows` must name the same table as the preceding `readSchema` request.
    case findBoundary(TableName, KeyRange, row: Int)
    case checksum(TableName, KeyRange)
    case listRows(TableName, KeyRange, rowsMax: Int)
    /// Replace the node's stored list of known differences.
    case storeDifferences(KnownDifferences)
    /// The first request of a scheduled verification. The node then keeps every read and pause short, and lets any other verification go first.
    case beginInBackground
    /// Record the result of an operator's verification of all tables. Sent to the master.
    case storeResult(summary: String, isComplete: Bool)
}

/// The reason that a verification request failed.
package enum VerifyError: Error, Hashable, Sendable {
    /// The table was altered after the snapshot was opened, or is locked by DDL. A new snapshot may succeed.
    case schemaChanged(String)
    /// The slave resumed applying before the snapshot was opened, or is already past the requested position.
    case positionMissed
    /// The slave did not reach the position in time.
    case catchUpTimedOut(String)
    /// The node is taking part in another verification.
    case busy
    /// A scheduled verification gave up a read that would have held the table's metadata lock for too long.
    case readTooLong
    case failed(String)
    /// The node is no longer reachable.
    case nodeLost(String)

    package var explanation: String {
        switch self {
        case .schemaChanged(let why): "its definition keeps changing (\(why))"
        case .positionMissed: "the node could not be held at one position"
        case .catchUpTimedOut(let explanation), .failed(let explanation), .nodeLost(let explanation): explanation
        case .readTooLong: "reading it takes too long for a scheduled verification; run ddbnode verify on it"
        case .busy: "another verification is reading this node"
        }
    }
}

extension VerifyRequest {
    package var wireFields: [String?] {
        switch self {
        case .listNodes: ["nodes"]
        case .prepareSnapshot: ["prepare"]
        case .listTables(let database, let table, let after): ["names", database, table, after?.database, after?.table]
        case .readSchema(let name, let sequence): ["shape", name.database, name.table, String(sequence)]
        case .pauseApplying: ["hold"]
        case .snapshot(let sequence): ["snapshot", String(sequence)]
        case .snapshotAt(let sequence): ["snapshot-at", String(sequence)]
        case .endSnapshot: ["end-snapshot"]
        case .findBoundary(let name, let range, let row): ["cut", name.database, name.table, String(row)] + Self.wireFields(range)
        case .checksum(let name, let range): ["sum", name.database, name.table] + Self.wireFields(range)
        case .listRows(let name, let range, let rows): ["list", name.database, name.table, String(rows)] + Self.wireFields(range)
        case .storeDifferences(let known): ["keep", known.serialized]
        case .beginInBackground: ["background"]
        case .storeResult(let summary, let isComplete): ["result", summary, isComplete ? "complete" : nil]
        }
    }

    /// Returns nil if the fields are not a request that this version knows.
    package init?(_ fields: [String?]) {
        var rest = fields[...]
        func text() -> String? { rest.popFirst() ?? nil }
        func number() -> UInt64? { text().flatMap { UInt64($0) } }
        func name() -> TableName? {
            guard let database = text() else { return nil }
            return TableName(database: database, table: text())
        }
        let request: VerifyRequest?
        switch text() {
        case "nodes": request = .listNodes
        case "prepare": request = .prepareSnapshot
        case "names":
            let database = text()
            let table = text()
            let after = text()
            let afterTable = text()
            request = .listTables(database: database, table: table, after: after.map { TableName(database: $0, table: afterTable) })
        case "shape": request = name().flatMap { name in number().map { .readSchema(name, atLeast: $0) } }
        case "hold": request = .pauseApplying
        case "snapshot": request = number().map { .snapshot(atLeast: $0) }
        case "snapshot-at": request = number().map { .snapshotAt($0) }
        case "end-snapshot": request = .endSnapshot
        case "cut":
            request = name().flatMap { name in
                guard let row = number().flatMap({ Int(exactly: $0) }), row > 0, let range = Self.decodeRange(&rest) else { return nil }
                return .findBoundary(name, range, row: row)
            }
        case "sum": request = name().flatMap { name in Self.decodeRange(&rest).map { .checksum(name, $0) } }
        case "list":
            request = name().flatMap { name in
                guard let rows = number().flatMap({ Int(exactly: $0) }), (1...TableComparison.listedRowsMax).contains(rows),
                    let range = Self.decodeRange(&rest)
                else { return nil }
                return .listRows(name, range, rowsMax: rows)
            }
        case "keep": request = text().flatMap { KnownDifferences(text: $0) }.map { .storeDifferences($0) }
        case "background": request = .beginInBackground
        case "result": request = text().map { .storeResult(summary: $0, isComplete: text() != nil) }
        default: request = nil
        }
        guard let request, rest.isEmpty else { return nil }
        self = request
    }

    /// Encodes each bound as its number of parts (0 if unbounded), followed by the parts.
    private static func wireFields(_ range: KeyRange) -> [String?] {
        let bounds: [[String?]] = [range.exclusiveStart?.columnValues ?? [], range.inclusiveEnd?.columnValues ?? []]
        return bounds.flatMap { parts -> [String?] in ["\(parts.count)"] + parts }
    }

    private static func decodeRange(_ rest: inout ArraySlice<String?>) -> KeyRange? {
        guard let after = decodeBound(&rest), let through = decodeBound(&rest) else { return nil }
        return KeyRange(after: after, through: through)
    }

    private static func decodeBound(_ rest: inout ArraySlice<String?>) -> Key?? {
        guard let count = (rest.popFirst() ?? nil).flatMap({ Int($0) }), (0...64).contains(count), rest.count >= count else { return nil }
        let parts = rest.prefix(count).compactMap { $0 }
        rest = rest.dropFirst(count)
        guard parts.count == count else { return nil }
        return .some(parts.isEmpty ? nil : Key(parts))
    }
}

extension VerifyError {
    /// The wire format: a keyword and a message.
    package var wireFields: [String?] {
        switch self {
        case .schemaChanged(let why): ["redefined", why]
        case .positionMissed: ["passed", nil]
        case .catchUpTimedOut(let explanation): ["behind", explanation]
        case .busy: ["busy", nil]
        case .readTooLong: ["long", nil]
        case .failed(let explanation): ["failed", explanation]
        case .nodeLost(let explanation): ["lost", explanation]
        }
    }

    package init(_ fields: [String?]) {
        let explanation = fields.dropFirst().first.flatMap { $0 } ?? ""
        switch fields.first ?? nil {
        case "redefined": self = .schemaChanged(explanation)
        case "passed": self = .positionMissed
        case "behind": self = .catchUpTimedOut(explanation)
        case "busy": self = .busy
        case "long": self = .readTooLong
        case "lost": self = .nodeLost(explanation)
        default: self = .failed(explanation)
        }
    }
}
