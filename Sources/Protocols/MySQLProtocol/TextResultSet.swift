/// A text-protocol result set for a client that expects EOF packets.
///
/// Source: https://mariadb.com/kb/en/result-set-packets/
package struct TextResultSet: Sendable, Equatable {
    package var columns: [String]
    /// Each row has one value per column, with nil for NULL.
    package var rows: [[[UInt8]?]]

    package init(columns: [String], rows: [[[UInt8]?]]) {
        self.columns = columns
        self.rows = rows
    }

    /// Returns the framed packets, and increments `sequence` for each.
    package func framed(sequence: inout UInt8) -> [UInt8] {
        var output: [UInt8] = []
        var count: [UInt8] = []
        count.append(lengthEncoded: UInt64(columns.count))
        for payload in [count] + columns.map({ ColumnDefinition(text: $0).payload }) + [EOFPacket.payload]
            + rows.map(RowFields.payload) + [
                EOFPacket.payload
            ]
        {
            payload.withUnsafeBytes { PacketWriter.frame($0, sequence: &sequence, into: &output) }
        }
        return output
    }
}
