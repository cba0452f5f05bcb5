/// A request from the node that coordinates a verification to a participant. It is sent as a keyword followed by fields.
package enum VerifyRequest: Hashable, Sendable {
    /// List the cluster's nodes. Sent to the master, which learns of new members first.
    case nodes
    /// Rotate the binlog file if it is large, so that a snapshot's position can be found quickly. Sent to the master.
    case prepare
    /// List one page of the table and database names that follow `after`.
    case names(database: String?, table: String?, after: TableName?)
    /// Return the table's schema once the node has applied the sequence number `atLeast`. With 0, the node does not wait.
    case shape(TableName, atLeast: UInt64)
    /// Briefly pause applying after the transactions already passed to the database. Sent to a slave.
    case hold
    /// Open a consistent snapshot once the node has applied the sequence number `atLeast`. Sent to the master.
    case snapshot(atLeast: UInt64)
    /// Open a consistent snapshot at exactly the given sequence number, then resume applying. Sent to a paused slave.
    case snapshotAt(UInt64)
    case endSnapshot
    /// `findBoundary`, `checksum` and `listRows` must name the same table as the preceding `readSchema` request.
    case cut(TableName, KeyRange, row: Int)
    case sum(TableName, KeyRange)
    case list(TableName, KeyRange, rowsMax: Int)
    /// Replace the node's stored list of known differences.
    case keep(KnownDifferences)
}

/// The reason that a verification request failed.
package enum VerifyError: Error, Hashable, Sendable {
    /// The table was altered after the snapshot was opened, or is locked by DDL. A new snapshot may succeed.
    case redefined(String)
    /// The slave resumed applying before the snapshot was opened, or is already past the requested position.
    case passed
    /// The slave did not reach the position in time.
    case behind(String)
    /// The node is taking part in another verification.
    case busy
    case failed(String)
    /// The node is no longer reachable.
    case lost(String)

    package var explanation: String {
        switch self {
        case .redefined(let why): "its definition keeps changing (\(why))"
        case .passed: "the node could not be held at one position"
        case .behind(let explanation), .failed(let explanation), .lost(let explanation): explanation
        case .busy: "another verification is reading this node"
        }
    }
}

extension VerifyRequest {
    package var fields: [String?] {
        switch self {
        case .nodes: ["nodes"]
        case .prepare: ["prepare"]
        case .names(let database, let table, let after): ["names", database, table, after?.database, after?.table]
        case .shape(let name, let sequence): ["shape", name.database, name.table, String(sequence)]
        case .hold: ["hold"]
        case .snapshot(let sequence): ["snapshot", String(sequence)]
        case .snapshotAt(let sequence): ["snapshot-at", String(sequence)]
        case .endSnapshot: ["end-snapshot"]
        case .cut(let name, let range, let row): ["cut", name.database, name.table, String(row)] + Self.fields(range)
        case .sum(let name, let range): ["sum", name.database, name.table] + Self.fields(range)
        case .list(let name, let range, let rows): ["list", name.database, name.table, String(rows)] + Self.fields(range)
        case .keep(let known): ["keep", known.text]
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
        case "nodes": request = .nodes
        case "prepare": request = .prepare
        case "names":
            let (database, table, after, afterTable) = (text(), text(), text(), text())
            request = .names(database: database, table: table, after: after.map { TableName(database: $0, table: afterTable) })
        case "shape": request = name().flatMap { name in number().map { .shape(name, atLeast: $0) } }
        case "hold": request = .hold
        case "snapshot": request = number().map { .snapshot(atLeast: $0) }
        case "snapshot-at": request = number().map { .snapshotAt($0) }
        case "end-snapshot": request = .endSnapshot
        case "cut":
            request = name().flatMap { name in
                guard let row = number().flatMap({ Int(exactly: $0) }), row > 0, let range = Self.range(&rest) else { return nil }
                return .cut(name, range, row: row)
            }
        case "sum": request = name().flatMap { name in Self.range(&rest).map { .sum(name, $0) } }
        case "list":
            request = name().flatMap { name in
                guard let rows = number().flatMap({ Int(exactly: $0) }), (1...TableComparison.listedRowsMax).contains(rows),
                    let range = Self.range(&rest)
                else { return nil }
                return .list(name, range, rowsMax: rows)
            }
        case "keep": request = text().flatMap { KnownDifferences(text: $0) }.map { .keep($0) }
        default: request = nil
        }
        guard let request, rest.isEmpty else { return nil }
        self = request
    }

    /// Encodes each bound as its number of parts (0 if unbounded), followed by the parts.
    private static func fields(_ range: KeyRange) -> [String?] {
        [range.after, range.through].flatMap { key in [String(key?.parts.count ?? 0)] + (key?.parts ?? []) }
    }

    private static func range(_ rest: inout ArraySlice<String?>) -> KeyRange? {
        guard let after = bound(&rest), let through = bound(&rest) else { return nil }
        return KeyRange(after: after, through: through)
    }

    private static func bound(_ rest: inout ArraySlice<String?>) -> Key?? {
        guard let count = (rest.popFirst() ?? nil).flatMap({ Int($0) }), (0...64).contains(count), rest.count >= count else { return nil }
        let parts = rest.prefix(count).compactMap { $0 }
        rest = rest.dropFirst(count)
        guard parts.count == count else { return nil }
        return .some(parts.isEmpty ? nil : Key(parts))
    }
}

extension VerifyError {
    /// The wire format: a keyword and a message.
    package var fields: [String?] {
        switch self {
        case .redefined(let why): ["redefined", why]
        case .passed: ["passed", nil]
        case .behind(let explanation): ["behind", explanation]
        case .busy: ["busy", nil]
        case .failed(let explanation): ["failed", explanation]
        case .lost(let explanation): ["lost", explanation]
        }
    }

    package init(_ fields: [String?]) {
        let explanation = fields.dropFirst().first.flatMap { $0 } ?? ""
        switch fields.first ?? nil {
        case "redefined": self = .redefined(explanation)
        case "passed": self = .passed
        case "behind": self = .behind(explanation)
        case "busy": self = .busy
        case "lost": self = .lost(explanation)
        default: self = .failed(explanation)
        }
    }
}
