import MariaDBConnector
import MySQLProtocol
import StatementGate

/// Rewrites a result that lists server variables, so that it shows the node's endpoints, such as its socket, instead of
/// the database's.
struct EndpointFilter {
    private static let valueColumnNames: Set<String> = ["value", "variable_value", "global_value"]
    /// MYSQL_TYPE_VARCHAR and the BLOB and string types: a binary row encodes their values as a text row does.
    private static let stringColumnTypes: Set<UInt8> = [15, 249, 250, 251, 252, 253, 254]

    private let endpoints: EndpointVariables
    private let databaseSocket: [UInt8]?
    private let hasBinaryRows: Bool
    var columns: [ColumnDefinition] = []

    init(_ endpoints: EndpointVariables, database: DatabaseEndpoint?, isBinary: Bool) {
        self.endpoints = endpoints
        self.hasBinaryRows = isBinary
        databaseSocket = if case .socket(let path)? = database { Array(path.utf8) } else { nil }
    }

    /// Returns the row's new payload, or nil if the row needs no change.
    func rewrittenRow(_ payload: UnsafeRawBufferPointer) -> [UInt8]? {
        // A binary row has a header byte and a bitmap of NULLs, whose first two bits are unused. It omits the NULL
        // values.
        let headerBytes = hasBinaryRows ? 1 + (columns.count + 9) / 8 : 0
        guard payload.count > headerBytes,
            !hasBinaryRows || columns.allSatisfy({ Self.stringColumnTypes.contains($0.type) })
        else { return nil }
        let present = columns.indices.filter { !hasBinaryRows || payload[1 + ($0 + 2) / 8] & 1 << (($0 + 2) % 8) == 0 }
        var fields: [[UInt8]?] = []
        RowFields.forEach(UnsafeRawBufferPointer(rebasing: payload[headerBytes...])) {
            fields.append($0.map { Array($0) })
        }
        guard fields.count == present.count else { return nil }
        let variable = fields.lazy.compactMap { $0.flatMap { EndpointVariables.Name(rawValue: Self.lowercased($0)) } }
            .first
        let replaced = zip(present, fields).map { column, field -> [UInt8]? in
            if let value = variable.flatMap(endpoints.displayValue),
                Self.valueColumnNames.contains(Self.lowercased(columns[column].name))
            {
                return Array(value.utf8)
            }
            return field != nil && field == databaseSocket ? Array(endpoints.socket.utf8) : field
        }
        return replaced == fields ? nil : Array(payload[..<headerBytes]) + RowFields.payload(of: replaced)
    }

    private static func lowercased(_ bytes: some Collection<UInt8>) -> String {
        String(decoding: bytes.prefix(64), as: UTF8.self).lowercased()
    }
}
