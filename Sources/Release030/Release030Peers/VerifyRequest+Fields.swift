import TableChecksums

extension VerifyRequest {
    var wireFields: [String?] {
        switch self {
        case .listNodes: ["nodes"]
        case .prepareSnapshot: ["prepare"]
        case .listTables(let database, let table, let after): ["names", database, table, after?.database, after?.table]
        case .readSchema(let name, let sequence): ["shape", name.database, name.table, String(sequence)]
        case .pauseApplying: ["hold"]
        case .snapshot(let sequence): ["snapshot", String(sequence)]
        case .snapshotAt(let sequence): ["snapshot-at", String(sequence)]
        case .endSnapshot: ["end-snapshot"]
        case .findBoundary(let name, let range, let row):
            ["cut", name.database, name.table, String(row)] + Self.wireFields(range)
        case .checksum(let name, let range): ["sum", name.database, name.table] + Self.wireFields(range)
        case .listRows(let name, let range, let rows):
            ["list", name.database, name.table, String(rows)] + Self.wireFields(range)
        case .storeDifferences(let known): ["keep", known.serialized]
        case .beginInBackground: ["background"]
        case .storeResult(let summary, let isComplete): ["result", summary, isComplete ? "complete" : nil]
        case .includeHistory, .definitions: ["unknown"]
        }
    }

    /// Returns nil if the fields are not a request that this version knows.
    init?(_ fields: [String?]) {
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
            request = .listTables(
                database: database,
                table: table,
                after: after.map { TableName(database: $0, table: afterTable) }
            )
        case "shape": request = name().flatMap { name in number().map { .readSchema(name, atLeast: $0) } }
        case "hold": request = .pauseApplying
        case "snapshot": request = number().map { .snapshot(atLeast: $0) }
        case "snapshot-at": request = number().map { .snapshotAt($0) }
        case "end-snapshot": request = .endSnapshot
        case "cut":
            request = name().flatMap { name in
                guard let row = number().flatMap({ Int(exactly: $0) }), let range = Self.decodeRange(&rest) else {
                    return nil
                }
                return .findBoundary(table: name, range: range, row: row)
            }
        case "sum":
            request = name().flatMap { name in Self.decodeRange(&rest).map { .checksum(table: name, range: $0) } }
        case "list":
            request = name().flatMap { name in
                guard let rows = number().flatMap({ Int(exactly: $0) }),
                    let range = Self.decodeRange(&rest)
                else { return nil }
                return .listRows(table: name, range: range, rowsMax: rows)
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
        guard let count = (rest.popFirst() ?? nil).flatMap({ Int($0) }), (0...64).contains(count), rest.count >= count
        else { return nil }
        let parts = rest.prefix(count).compactMap { $0 }
        rest = rest.dropFirst(count)
        guard parts.count == count else { return nil }
        return .some(parts.isEmpty ? nil : Key(parts))
    }
}

extension VerifyError {
    /// The wire format: a keyword and a message.
    var wireFields: [String?] {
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

    init(_ fields: [String?]) {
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

/// The first row of a schema has the kind, engine, transaction support, index, CREATE statement and sequence number.
/// One row per column follows, marked `c`, and then one row per key column, marked `k`.
extension VerifyReply {
    var schemaRows: [[String?]] {
        guard let schema else { return [[nil, nil, nil, nil, nil, "\(appliedSequence)"]] }
        let head: [String?] = [
            schema.kind.rawValue, schema.engine, schema.isTransactional ? "1" : "0", schema.chunkIndexName,
            schema.createStatement,
        ]
        let columns: [(String, ColumnSchema)] = schema.columns.map { ("c", $0) } + schema.keyColumns.map { ("k", $0) }
        return [head + ["\(appliedSequence)"]] + columns.map { [$0, $1.name, $1.type, $1.characterSet, $1.collation] }
    }

    init?(schemaRows rows: [[String?]]) {
        guard let head = rows.first, head.count == 6 else { return nil }
        func columns(_ mark: String) -> [ColumnSchema] {
            rows.dropFirst().filter { $0.count == 5 && $0[0] == mark }.map {
                ColumnSchema(name: $0[1] ?? "", type: $0[2] ?? "", characterSet: $0[3], collation: $0[4])
            }
        }
        let schema: TableSchema? = head[0].flatMap(TableSchema.Kind.init).map {
            TableSchema(
                kind: $0,
                definition: head[4] ?? "",
                engine: head[1] ?? "",
                isTransactional: head[2] == "1",
                columns: columns("c"),
                index: head[3] ?? "",
                key: columns("k")
            )
        }
        self.init(schema, sequence: head[5].flatMap { UInt64($0) } ?? 0)
    }
}
