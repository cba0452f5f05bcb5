import ByteCoding

/// The identifier of an XA transaction. MariaDB compares only these two parts, and not the format ID.
package struct XID: Hashable, Sendable, CustomStringConvertible {
    private let global: String
    private let branch: String

    /// Parses a value of `XA RECOVER FORMAT='SQL'`, whose parts are either all hexadecimal or all plain text without
    /// quotes and backslashes.
    package init(sql: String) {
        let pieces: [Substring] = sql.split(separator: "'", omittingEmptySubsequences: false)
        let parts: [String] = [1, 3].map { index in
            guard index < pieces.count else { return "" }
            return sql.hasPrefix("X") ? pieces[index].lowercased() : Hex.encode(pieces[index])
        }
        global = parts[0]
        branch = parts[1]
    }

    /// Reads the identifier from the GTID event of an XA group. Returns nil if the event has none.
    init?(gtidEvent bytes: UnsafeRawBufferPointer, flags: UInt8) {
        guard flags & (GTIDEvent.preparedXAFlag | GTIDEvent.completedXAFlag) != 0 else { return nil }
        // The sequence number, the domain and the flags are followed by an optional commit ID, and by the format ID.
        let lengths: Int = EventHeader.byteCount + 13 + (flags & GTIDEvent.commitIDFlag == 0 ? 0 : 8) + 4
        guard lengths + 2 <= bytes.count else { return nil }
        let globalEnd: Int = lengths + 2 + Int(bytes[lengths])
        let branchEnd: Int = globalEnd + Int(bytes[lengths + 1])
        guard branchEnd <= bytes.count else { return nil }
        global = Hex.encode(Array(bytes[(lengths + 2)..<globalEnd]))
        branch = Hex.encode(Array(bytes[globalEnd..<branchEnd]))
    }

    /// The identifier as SQL.
    package var description: String { "X'\(global)',X'\(branch)'" }
}
