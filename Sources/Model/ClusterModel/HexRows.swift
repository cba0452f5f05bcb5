import ByteCoding

/// Rows of text as one hexadecimal word.
///
/// This format must not change. The table `ddbnode.import` and the record of a restore store it, and it is the message
/// of `.config`, `.backup`, `.import` and `.rotate`.
package enum HexRows {
    package static func encode(_ rows: [[String]]) -> String {
        rows.map { $0.map(Hex.encode).joined(separator: ",") }.joined(separator: "/")
    }

    /// Returns nil if the text is malformed.
    package static func decode(_ text: some StringProtocol) -> [[String]]? {
        var rows: [[String]] = []
        for row in text.utf8.split(separator: UInt8(ascii: "/")) {
            var fields: [String] = []
            for field in row.split(separator: UInt8(ascii: ","), omittingEmptySubsequences: false) {
                let digits = field.compactMap { Character(Unicode.Scalar($0)).hexDigitValue }
                guard digits.count == field.count, digits.count % 2 == 0 else { return nil }
                fields.append(
                    String(
                        decoding: stride(from: 0, to: digits.count, by: 2).map {
                            UInt8(digits[$0] << 4 | digits[$0 + 1])
                        },
                        as: UTF8.self
                    )
                )
            }
            rows.append(fields)
        }
        return rows
    }

    /// Decodes rows of name and value. A malformed text has none.
    package static func fields(in text: some StringProtocol) -> [String: String] { fields(in: decode(text) ?? []) }

    package static func fields(in rows: [[String]]) -> [String: String] {
        Dictionary(rows.filter { $0.count == 2 }.map { ($0[0], $0[1]) }) { first, _ in first }
    }
}
