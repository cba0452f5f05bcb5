import ByteCoding
package import ClusterModel

/// The user variables that a replica sets and reads, like any other client, before it requests the binlog.
package struct ReplicaVariables: Sendable {
    /// The variables that control a dump. All others are left to the database.
    private static let dumpVariableNames: Set<String> = [
        "master_heartbeat_period", "master_binlog_checksum", "mariadb_slave_capability", "slave_connect_state",
        "slave_gtid_strict_mode", "slave_gtid_ignore_duplicates", "slave_until_gtid", "rpl_semi_sync_slave",
        "slave_uuid",
    ]
    /// This variable is not replayed on the database, because an external replica must neither delay a commit nor
    /// acknowledge one.
    private static let semiSyncVariableName = "rpl_semi_sync_slave"
    private static let valueBytesMax = 16 << 10

    package enum Answer: Equatable, Sendable {
        case ok
        /// A result with one row and one column.
        case value(column: String, String?)
    }

    private var values: [String: String?] = [:]

    package init() {}

    /// Answers a statement about replication variables. Returns nil for any other statement.
    package mutating func answer(to sql: [UInt8]) -> Answer? {
        guard sql.count < Self.valueBytesMax, sql.contains(UInt8(ascii: "@")) else { return nil }
        switch ReplicaQuery(String(decoding: sql, as: UTF8.self)) {
        case .set(let assignments):
            guard assignments.allSatisfy({ Self.dumpVariableNames.contains($0.name) }) else { return nil }
            for assignment in assignments { values[assignment.name] = .some(value(of: assignment.value)) }
            return .ok
        case .select(.userVariable(let name), let column) where Self.dumpVariableNames.contains(name):
            return .value(column: column, values[name] ?? nil)
        case .select(.systemVariable("rpl_semi_sync_master_enabled"), let column): return .value(column: column, "0")
        case .select, .showVariable, .unixTimestamp, .setNames, .unknown: return nil
        }
    }

    private func value(of expression: ReplicaQuery.Expression) -> String? {
        switch expression {
        case .literal(let text): text
        case .userVariable(let name): values[name] ?? nil
        // `binlog_checksum` is the only system variable that replicas copy from the server.
        case .systemVariable(let name): name == "binlog_checksum" ? "CRC32" : nil
        }
    }

    /// The GTID after which the dump begins. Nil if the replica asks for a file and an offset, several domains or a
    /// stop position.
    package var startPosition: Position? {
        get {
            guard let state = values["slave_connect_state"] ?? nil, values["slave_until_gtid"] == nil,
                let position = Position(list: state), state.isEmpty || state == position.description
            else { return nil }
            return position
        }
        set { values["slave_connect_state"] = newValue?.gtid?.description ?? "" }
    }

    /// The SET statements that replay these variables on a database connection.
    package var replayStatements: [String] {
        values.filter { $0.key != Self.semiSyncVariableName }.sorted { $0.key < $1.key }.map { name, value in
            let digits = value.map { Hex.encode($0) }
            return "SET @\(name)=" + (digits.map { "CONVERT(x'\($0)' USING utf8mb4)" } ?? "NULL")
        }
    }
}
