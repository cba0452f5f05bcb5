/// What MariaDB says went wrong, before a node repeats it in its log, its record or `health`: it quotes statements, with their passwords, and rows.
package enum ServerMessage {
    /// Behind these comes what clients wrote. Source: MariaDB's English messages, and its report of a crash.
    private static let openings = [
        "Query: ", "Query (0x", "Statement: ", "entry '", "value: '", "record '", "near '", "query '", "value '", "for value ", "value of '",
        "range in '",
    ].map { Array($0.utf8) }
    /// MariaDB's client has it before and behind a statement that failed.
    private static let fence = "--------------"

    /// Up to the first statement or value. Where that ends can't be known: quotes in it are not escaped.
    package static func withoutValues(_ message: String) -> String {
        let bytes = Array(message.utf8)
        guard let end = openings.compactMap({ bytes.firstRange(of: $0)?.upperBound }).min() else { return message }
        return String(decoding: bytes[..<end], as: UTF8.self) + "…"
    }

    /// The same for a log, in which a message goes on until a line begins with a date or with `ERROR`.
    /// - Parameter isWhole: else the first lines may be the rest of a statement.
    package static func withoutValues(_ lines: [String], isWhole: Bool = true) -> [String] {
        var isWithin = !isWhole
        return lines.compactMap { line in
            if isWithin, !beginsMessage(line) { return nil }
            let told = withoutValues(line)
            isWithin = told != line || line == fence
            return told
        }
    }

    private static func beginsMessage(_ line: String) -> Bool {
        let shape = line.utf8.prefix(16).map { (0x30...0x39).contains($0) ? 0x30 : $0 }
        return ["ERROR", "0000-00-00 ", "[00] 0000-00-00 "].contains { shape.starts(with: $0.utf8) }
    }
}
