/// The result of SHOW CREATE. It stays in bytes, because the default of a binary column need not be UTF-8.
package struct DDLText: Equatable, Sendable {
    package let bytes: [UInt8]

    package init(_ bytes: [UInt8]) { self.bytes = bytes }

    /// - Parameter column: the index of the result's column that has the statement.
    package init(_ row: BlockingConnection.Row?, column: Int) {
        bytes = row?.dropFirst(column).first?.flatMap(\.self) ?? []
    }

    /// Edits the keywords. `edit` sees each byte as one Unicode scalar, so it must insert only ASCII.
    package func editing(_ edit: (String) -> String) -> DDLText {
        let text: String = String(String.UnicodeScalarView(bytes.map(Unicode.Scalar.init)))
        return DDLText(edit(text).unicodeScalars.map { UInt8(truncatingIfNeeded: $0.value) })
    }
}
