import ByteCoding
package import ClusterModel

/// A client's request for the binlog, which a node repeats on a connection to a database.
///
/// Source: https://mariadb.com/kb/en/com_binlog_dump/
package struct ReaderRequest: Equatable, Sendable {
    /// The user variables that control a dump. `rpl_semi_sync_slave` is left out, because a reader must neither delay a
    /// commit nor acknowledge one.
    private enum Variable: String, CaseIterable {
        case heartbeatPeriod = "master_heartbeat_period", checksum = "master_binlog_checksum"
        case capability = "mariadb_slave_capability", start = "slave_connect_state", stop = "slave_until_gtid"
        case strictMode = "slave_gtid_strict_mode", ignoresDuplicates = "slave_gtid_ignore_duplicates"
    }

    /// Reads those variables from the client's session, as UTF-8 whatever its character set. The row goes to
    /// `adoptVariables`.
    package static let variablesSQL: String = {
        let columns: [String] = Variable.allCases.map {
            "CAST(CONVERT(LEFT(@\($0.rawValue), 16384) USING utf8mb4) AS BINARY)"
        }
        return "SELECT \(columns.joined(separator: ", ")) LIMIT 1"
    }()

    private static let gtidCapability: Int = 4
    private static let flagsOffset: Int = 5, serverIDOffset: Int = 7, fileOffset: Int = 11
    private static let annotationsFlag: UInt8 = 0x02
    /// The first of 256 server IDs that stand in for others. A node's own readers have members' IDs, or higher ones.
    private static let substituteIDs: UInt32 = 0xffff_fb00

    /// The payload of COM_BINLOG_DUMP.
    private let command: [UInt8]
    /// The payload of COM_REGISTER_SLAVE. It is empty if the client has sent none.
    package let registration: [UInt8]
    private var values: [Variable: String] = [:]

    package init(command: [UInt8], registration: [UInt8]) {
        self.command = command
        self.registration = registration
    }

    /// Returns whether this is the question by which a replica decides to use semi-synchronous replication, and the
    /// name of its column.
    package static func semiSyncColumn(in sql: [UInt8]) -> String? {
        guard sql.count < 100, sql.contains(UInt8(ascii: "@")),
            case .select(.systemVariable("rpl_semi_sync_master_enabled"), let column) = ReplicaQuery(
                String(decoding: sql, as: UTF8.self)
            )
        else { return nil }
        return column
    }

    /// - Parameter row: the values of `variablesSQL`.
    package mutating func adoptVariables(_ row: [String?]) {
        for (variable, value) in zip(Variable.allCases, row) { values[variable] = value }
    }

    /// The statements that give a database connection the client's variables.
    package var setupStatements: [String] {
        Variable.allCases.compactMap { variable in
            values[variable].map { "SET @\(variable.rawValue)=CONVERT(x'\(Hex.encode($0))' USING utf8mb4)" }
        }
    }

    package var serverID: UInt32 {
        command.dropFirst(Self.serverIDOffset).prefix(4).reversed().reduce(0) { $0 << 8 | UInt32($1) }
    }

    /// The command for the database. That ends any other dump with the same server ID, so a reader never gets one of
    /// the IDs under which a node reads.
    package var databaseCommand: [UInt8] {
        let isNodes: Bool = (1...NodeID.max.rawValue).contains(serverID) || serverID >= Self.substituteIDs
        guard isNodes, command.count >= Self.fileOffset else { return command }
        var substitute: [UInt8] = []
        substitute.append(littleEndian: Self.substituteIDs | serverID & 0xff)
        return command[..<Self.serverIDOffset] + substitute + command[Self.fileOffset...]
    }

    package var wantsAnnotations: Bool {
        command.count > Self.flagsOffset && command[Self.flagsOffset] & Self.annotationsFlag != 0
    }

    /// The file in which the dump begins. It is nil if the dump begins at a GTID, or with the oldest file.
    package var startFile: String? {
        let name: ArraySlice<UInt8> = command.dropFirst(Self.fileOffset).prefix { $0 != 0 }
        let offset: Int = command.dropFirst().prefix(4).reversed().reduce(0) { $0 << 8 | Int($1) }
        let isAtOldestFile: Bool = name.isEmpty && offset <= 4
        return values[.start] != nil || isAtOldestFile ? nil : String(decoding: name, as: UTF8.self)
    }

    /// The transaction after which the dump begins. It is nil unless the dump can continue from any node's log, which
    /// needs a reader that understands GTIDs, and has no stop position.
    package var startPosition: Position? {
        let capability: Int = values[.capability].flatMap { Int($0) } ?? 0
        guard capability >= Self.gtidCapability, values[.stop] == nil else { return nil }
        return values[.start].flatMap { Position(list: $0) }
    }

    /// Makes this the request that continues a dump of which the client has received events.
    package mutating func resume(after position: Position) {
        let otherDomains: [Substring] = (values[.start] ?? "").split(separator: ",").filter {
            Position(list: $0) == .start
        }
        let own: [String] = position.gtid.map { ["\($0)"] } ?? []
        values[.start] = (own + otherDomains.map(String.init)).joined(separator: ",")
        // A dump's first event has a checksum only if this says so, and the client now expects one.
        if values[.checksum] != nil { values[.checksum] = "CRC32" }
    }

    // MARK: Forwarding

    package init(_ reader: inout PayloadReader) throws(TruncatedPayloadError) {
        command = [UInt8](try reader.lengthEncodedString())
        registration = [UInt8](try reader.lengthEncodedString())
        while !reader.unreadBytes.isEmpty {
            let name: String = String(decoding: try reader.lengthEncodedString(), as: UTF8.self)
            let value: String = String(decoding: try reader.lengthEncodedString(), as: UTF8.self)
            if let variable = Variable(rawValue: name) { values[variable] = value }
        }
        // The database would run any other command, which the statement gate has not seen.
        guard command.first == 0x12, registration.isEmpty || registration.first == 0x15 else {
            throw TruncatedPayloadError()
        }
    }

    package func encode(into frame: inout [UInt8]) {
        frame.append(lengthEncoded: command)
        frame.append(lengthEncoded: registration)
        for variable in Variable.allCases {
            guard let value = values[variable] else { continue }
            frame.append(lengthEncoded: Array(variable.rawValue.utf8))
            frame.append(lengthEncoded: Array(value.utf8))
        }
    }
}
