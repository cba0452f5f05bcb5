/// Redacts MariaDB's error messages for the log, the audit log and `health`, because the messages can quote row data
/// and passwords.
package enum ServerMessageRedactor {
    /// In an error message, client data follows each of these markers. Source: MariaDB's English error messages and its
    /// crash report.
    private static let valueMarkers = [
        "Query: ", "Query (0x", "Statement: ", "entry '", "value: '", "record '", "near '", "query '", "value '",
        "for value ", "value of '", "range in '",
    ].map { Array($0.utf8) }
    /// The line that MariaDB's client prints before and after a failed statement.
    private static let statementSeparatorLine = "--------------"

    /// Truncates the message at the first statement or value. The value's end cannot be found, because quotes inside it
    /// are not escaped.
    package static func withoutValues(_ message: String) -> String {
        let bytes = Array(message.utf8)
        guard let end = valueMarkers.compactMap({ bytes.firstRange(of: $0)?.upperBound }).min() else { return message }
        return String(decoding: bytes[..<end], as: UTF8.self) + "…"
    }

    /// Redacts MariaDB log lines. After a redacted line, lines are dropped until one starts a new message with a date
    /// or `ERROR`.
    /// - Parameter isWhole: Pass false if the first lines may be the remainder of a statement.
    package static func withoutValues(_ lines: [String], isWhole: Bool = true) -> [String] {
        var isWithin = !isWhole
        return lines.compactMap { line in
            if isWithin, !beginsMessage(line) { return nil }
            let redacted = withoutValues(line)
            isWithin = redacted != line || line == statementSeparatorLine
            return redacted
        }
    }

    private static func beginsMessage(_ line: String) -> Bool {
        let shape = line.utf8.prefix(16).map { (0x30...0x39).contains($0) ? 0x30 : $0 }
        return ["ERROR", "0000-00-00 ", "[00] 0000-00-00 "].contains { shape.starts(with: $0.utf8) }
    }
}
