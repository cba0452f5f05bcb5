import ClusterModel

/// The end of mariadb-dump's output, which contains the snapshot's position and the completion marker.
struct DumpTail {
    /// Dumps all databases except the system schemas, which also excludes the accounts.
    static let dumpArguments = [
        "--single-transaction", "--master-data=2", "--gtid", "--all-databases", "--ignore-database=mysql",
        "--ignore-database=sys", "--routines", "--events", "--triggers", "--dump-history", "--hex-blob", "--quick",
        "--default-character-set=utf8mb4", "--max-allowed-packet=1G",
    ]

    private static let tailBytesMax = 4096
    private var bytes: [UInt8] = []

    mutating func append(_ piece: UnsafeRawBufferPointer) {
        // Avoid `suffix`, which iterates over the whole raw buffer.
        bytes += piece[max(0, piece.count - Self.tailBytesMax)...]
        if bytes.count > Self.tailBytesMax { bytes.removeFirst(bytes.count - Self.tailBytesMax) }
    }

    /// Nil if the dump is incomplete or the database has no transactions. Only the last matching line is trusted,
    /// because no table data follows it.
    var position: Position? {
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
        let marker = "-- SET GLOBAL gtid_slave_pos='"
        guard lines.last?.hasPrefix("-- Dump completed") == true, let line = lines.last(where: { $0.hasPrefix(marker) })
        else { return nil }
        let position = Position(list: line.dropFirst(marker.count).prefix { $0 != "'" })
        return position == .start ? nil : position
    }
}
