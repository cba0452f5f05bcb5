/// A column of a result set.
package struct Column: Equatable, Sendable {
    /// The name as the database sent it: arbitrary bytes, usually UTF-8.
    package let name: ArraySlice<UInt8>
    package let type: ColumnType

    package init(slice name: ArraySlice<UInt8>, type: ColumnType) {
        self.name = name
        self.type = type
    }

    package init(name: [UInt8], type: ColumnType) { self.init(slice: name[...], type: type) }

    /// Creates a text column for a result set that the node generates itself.
    package init(_ name: String) { self.init(name: Array(name.utf8), type: .varchar) }
}

/// The type of a column. The raw value is the SQL type name that JSON replies report.
package enum ColumnType: String, CaseIterable, Sendable {
    case tinyint, smallint, mediumint, int, bigint, year
    case decimal, float, double
    case bit
    case date, time, datetime, timestamp
    case char, varchar, text, json
    case `enum`, set
    case binary, varbinary, blob, geometry
    /// The type of an expression that is always NULL.
    case null

    /// The JSON encoding of a column's values.
    enum JSONForm {
        /// A JSON number with the digits that the database printed.
        case number
        /// A JSON number decoded from big-endian bytes.
        case bits
        case string
        case base64

        var isQuoted: Bool {
            switch self {
            case .string, .base64: true
            case .number, .bits: false
            }
        }
    }

    var jsonForm: JSONForm {
        switch self {
        case .tinyint, .smallint, .mediumint, .int, .bigint, .year, .decimal, .float, .double: .number
        case .bit: .bits
        case .date, .time, .datetime, .timestamp, .char, .varchar, .text, .json, .enum, .set, .null: .string
        case .binary, .varbinary, .blob, .geometry: .base64
        }
    }
}
