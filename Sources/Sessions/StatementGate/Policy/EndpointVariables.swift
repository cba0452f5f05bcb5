import ByteCoding

/// The values of the server variables that tell a client where to connect, and whether it can write there.
///
/// Some drivers read `@@socket` and reconnect there. Clients must therefore see the node's endpoints, never the
/// database's.
package struct EndpointVariables: Sendable, Equatable {
    package enum Name: String, Sendable, CaseIterable {
        case socket, port
        case bindAddress = "bind_address"
        case skipNetworking = "skip_networking"
        case extraPort = "extra_port"
        case reportHost = "report_host"
        case reportPort = "report_port"
        case readOnly = "read_only"
        case txReadOnly = "tx_read_only"
        case transactionReadOnly = "transaction_read_only"

        var isAccessMode: Bool { self == .txReadOnly || self == .transactionReadOnly }
        var scopes: [String] { isAccessMode ? ["session", "local"] : ["global"] }
    }

    /// One `@@name` in a statement's text.
    struct Reference: Sendable, Hashable {
        let name: Name
        let range: Range<Int>
    }

    /// The node's Unix socket for drivers. It is empty if there is none, because drivers do not expect NULL.
    package var socket: String
    package var host: String
    /// 0 if the node has no TCP port for drivers.
    package var port: UInt16
    /// Whether `read_only` is reported as off. A slave's database is read-only, but its sessions can write.
    package var hidesReadOnly = false
    /// The access mode that the client chose, if the database's own value differs from it.
    package var isSessionReadOnly: Bool?

    package init(socket: String = "", host: String = "", port: UInt16 = 0) {
        self.socket = socket
        self.host = host
        self.port = port
    }

    /// The value as SHOW VARIABLES prints it.
    /// It is nil if the database's own value is right.
    package func displayValue(_ name: Name) -> String? {
        switch name {
        case .socket: socket
        case .bindAddress, .reportHost: host
        case .port, .reportPort: "\(port)"
        case .extraPort: "0"
        case .skipNetworking: port == 0 ? "ON" : "OFF"
        case .readOnly: hidesReadOnly ? "OFF" : nil
        case .txReadOnly, .transactionReadOnly: isSessionReadOnly.map { $0 ? "ON" : "OFF" }
        }
    }

    /// Returns the SQL with references such as `@@socket` replaced by the node's values, or nil if none. NAME_CONST
    /// keeps the result column's name.
    package func substitutingReferences(in sql: [UInt8], _ what: Classification) -> [UInt8]? {
        // DDL is replicated as text, so it must not contain one node's values.
        guard !what.endpointReferences.isEmpty, !what.classes.contains(.tableDefinition) else { return nil }
        var result = sql
        for reference in Set(what.endpointReferences).sorted(by: { $0.range.lowerBound > $1.range.lowerBound }) {
            guard let value = displayValue(reference.name) else { continue }
            let written = sql[reference.range]
            let isPlain = written.allSatisfy { isWordByte($0) || $0 == UInt8(ascii: "@") || $0 == UInt8(ascii: ".") }
            let column = isPlain ? String(decoding: written, as: UTF8.self) : "@@\(reference.name.rawValue)"
            result.replaceSubrange(
                reference.range,
                with: " NAME_CONST('\(column)',\(Self.sqlLiteral(value, of: reference.name)))".utf8
            )
        }
        return result == sql ? nil : result
    }

    private static func sqlLiteral(_ value: String, of name: Name) -> String {
        switch name {
        case .socket, .bindAddress, .reportHost: "_utf8mb4 x'\(Hex.encode(value))'"
        case .port, .reportPort, .extraPort: value
        case .skipNetworking, .readOnly, .txReadOnly, .transactionReadOnly: value == "ON" ? "1" : "0"
        }
    }
}
