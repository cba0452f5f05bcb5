import ClusterModel

/// The attributes of a column that are needed to compare its values.
package struct ColumnSchema: Hashable, Codable, Sendable {
    package let name: String
    /// MariaDB's `data_type`, in lower case: `int`, `varchar`, …
    package let type: String
    /// The column's character set. Nil unless it is a text column.
    package let characterSet: String?
    package let collation: String?

    package init(name: String, type: String, characterSet: String? = nil, collation: String? = nil) {
        self.name = name
        self.type = type
        self.characterSet = characterSet
        self.collation = collation
    }

    /// The period's end of a current row is in 2038 or in 2106, depending on the series. A column of this type is read
    /// as the former.
    private static let endOfTimeType: String = "end of time"
    private static let endOfTimeSQL: String = "'2038-01-19 03:14:07.999999'"

    /// The same column, if it ends the period of a table of which only the current rows are read.
    package var asEndOfTime: ColumnSchema { ColumnSchema(name: name, type: Self.endOfTimeType) }

    private var operand: String { type == Self.endOfTimeType ? Self.endOfTimeSQL : Quoting.identifier(name) }

    /// How a value is converted to text for the checksum, so that different values never yield the same text.
    private enum ValueEncoding {
        case temporalOrAddress
        case number
        /// A `FLOAT` prints only six digits. Converted to DOUBLE, it prints enough to distinguish it from any other
        /// value.
        case floatingPoint
        /// Converted to a number, because an invalid ENUM value and an empty one have the same text.
        case enumSetOrBit
        case text
        case binary
        /// A value of unbounded length, represented by its digest.
        case blobOrLongText
        case other
    }

    private var valueEncoding: ValueEncoding {
        switch type {
        case "tinyint", "smallint", "mediumint", "int", "bigint", "decimal", "year": .number
        case "date", "time", "datetime", "timestamp", "uuid", "inet6",
            "inet4", Self.endOfTimeType:
            .temporalOrAddress
        case "float", "double": .floatingPoint
        case "enum", "set", "bit": .enumSetOrBit
        case "char", "varchar": .text
        case "binary", "varbinary": .binary
        case "tinytext", "text", "mediumtext", "longtext", "tinyblob", "blob", "mediumblob", "longblob", "json":
            .blobOrLongText
        default: .other
        }
    }

    /// The SQL expression for the value, with a length prefix so that different rows never render identically. NULL
    /// renders as `N`.
    var checksumExpression: String {
        let name: String = operand
        let value =
            switch valueEncoding {
            case .temporalOrAddress, .number: name
            case .floatingPoint: "\(name)+0e0"
            case .enumSetOrBit: "\(name)+0"
            case .text, .binary: "CAST(\(name) AS BINARY)"
            case .blobOrLongText: "MD5(\(name))"
            case .other: "HEX(\(name))"
            }
        return "COALESCE(CONCAT(LENGTH(\(value)),':',\(value)),'N')"
    }

    /// Whether a table can be split into chunks by this column. Its values must have SQL literals that sort exactly
    /// like the stored values.
    package var isUsableAsChunkKey: Bool {
        switch valueEncoding {
        case .temporalOrAddress, .number, .binary: true
        case .text: characterSet != nil && collation != nil
        case .floatingPoint, .enumSetOrBit, .blobOrLongText, .other: false
        }
    }

    /// The SQL expression that selects the value as a part of a `Key`.
    var keyExpression: String {
        let name: String = operand
        return valueEncoding == .text || valueEncoding == .binary ? "HEX(\(name))" : name
    }

    /// Returns one value of a `Key` as an SQL literal, or nil if it is malformed. The value comes from another node and
    /// could inject SQL.
    func sqlLiteral(_ part: String) -> String? {
        guard type != Self.endOfTimeType else { return Quoting.identifier(name) }
        switch valueEncoding {
        case .text:
            guard let characterSet, let collation, part.isHexadecimal, part.utf8.count % 2 == 0 else { return nil }
            return "_\(characterSet) X'\(part)' COLLATE \(collation)"
        case .binary: return part.isHexadecimal && part.utf8.count % 2 == 0 ? "X'\(part)'" : nil
        // Numbers stay unquoted, because MariaDB would compare a quoted one as a floating-point number.
        case .number: return !part.isEmpty && part.utf8.allSatisfy(Self.isNumericByte) ? part : nil
        case .temporalOrAddress:
            return !part.isEmpty && part.utf8.allSatisfy(Self.isSafeLiteralByte) ? "'\(part)'" : nil
        case .floatingPoint, .enumSetOrBit, .blobOrLongText, .other: return nil
        }
    }

    private static func isNumericByte(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) || byte == UInt8(ascii: "-") || byte == UInt8(ascii: ".")
    }

    /// Whether the byte is a hexadecimal digit or a separator used in numbers, times, UUIDs and addresses.
    private static func isSafeLiteralByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "a")...UInt8(ascii: "f"),
            UInt8(ascii: "A")...UInt8(ascii: "F"):
            true
        case UInt8(ascii: "-"), UInt8(ascii: "."), UInt8(ascii: ":"), UInt8(ascii: " "): true
        default: false
        }
    }

    /// Formats one value of a `Key` for display.
    func displayText(_ part: String) -> String {
        guard valueEncoding == .text || valueEncoding == .binary else { return part }
        let bytes = part.hexadecimalBytes
        guard valueEncoding == .text, let text = String(validating: bytes, as: UTF8.self),
            text.unicodeScalars.allSatisfy({ $0.value >= 0x20 && $0.value != 0x7F })
        else { return "0x\(part)" }
        return "'\(text)'"
    }
}

extension String {
    fileprivate var isHexadecimal: Bool { utf8.allSatisfy { Self.hexDigitValue($0) != nil } }

    private static func hexDigitValue(_ byte: UInt8) -> UInt8? {
        switch byte {
        case UInt8(ascii: "0")...UInt8(ascii: "9"): byte - UInt8(ascii: "0")
        case UInt8(ascii: "a")...UInt8(ascii: "f"): byte - UInt8(ascii: "a") + 10
        case UInt8(ascii: "A")...UInt8(ascii: "F"): byte - UInt8(ascii: "A") + 10
        default: nil
        }
    }

    fileprivate var hexadecimalBytes: [UInt8] {
        let digits = utf8.compactMap(Self.hexDigitValue)
        return stride(from: 0, to: digits.count - 1, by: 2).map { digits[$0] << 4 | digits[$0 + 1] }
    }
}
