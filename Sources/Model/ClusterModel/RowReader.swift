/// Reads the fields of a row in the order of its query. A field beyond the row's end reads as NULL.
package struct RowReader {
    private let fields: [String?]
    private var position: Int = 0

    package init(_ fields: [String?]) { self.fields = fields }

    package var fieldCount: Int { fields.count }

    /// The fields that have not been read.
    package var rest: ArraySlice<String?> { fields.dropFirst(position) }

    package mutating func optionalText() -> String? {
        defer { position += 1 }
        return position < fields.count ? fields[position] : nil
    }

    /// NULL reads as an empty text.
    package mutating func text() -> String { optionalText() ?? "" }

    /// Returns nil for NULL, and for a text that is not such a number.
    package mutating func number<Number: FixedWidthInteger>() -> Number? { optionalText().flatMap { Number($0) } }

    /// Reads the result of an SQL condition. NULL reads as false.
    package mutating func flag() -> Bool { optionalText() == "1" }

    package mutating func skip(_ count: Int = 1) { position += count }
}

extension Sequence<[String?]> {
    /// Leaves out each row for which `decodeRow` returns nil.
    package func decode<Value>(_ decodeRow: (inout RowReader) -> Value?) -> [Value] {
        compactMap { fields in
            var row: RowReader = RowReader(fields)
            return decodeRow(&row)
        }
    }

    /// The values of a query that selects one column, without its NULLs.
    package var firstColumn: [String] { decode { $0.optionalText() } }

    /// The rows of a query that selects a name and a value, such as `SHOW VARIABLES`.
    package var namedValues: [NamedValue] { decode(NamedValue.init) }

    /// The first value of each name in `namedValues`. NULL reads as an empty text.
    package var valuesByName: [String: String] {
        Dictionary(namedValues.map { ($0.name, $0.value ?? "") }) { first, _ in first }
    }
}

extension Sequence<[String]> {
    /// Leaves out each row for which `decodeRow` returns nil.
    package func decode<Value>(_ decodeRow: (inout RowReader) -> Value?) -> [Value] {
        map { $0 as [String?] }.decode(decodeRow)
    }
}

/// A row that consists of a name and a value.
package struct NamedValue: Equatable, Sendable {
    package let name: String
    package let value: String?

    package init?(_ row: inout RowReader) {
        guard row.fieldCount >= 2 else { return nil }
        name = row.text()
        value = row.optionalText()
    }
}
