/// The result of SHOW CREATE TABLE, divided into its columns, keys and constraints.
///
/// The server prints that text in utf8mb3, and so turns other characters of ENUM members and of literal defaults into `?`.
/// `restoreExactValues` asks the server for their bytes.
package struct TableDefinition: Equatable {
    /// A name, a string, a word or one other byte, together with the blanks before it.
    private struct Token: Equatable {
        var blanks: [UInt8]
        var bytes: [UInt8]
        /// The number of parentheses around it, not counting those of the whole list.
        let depth: Int

        var word: String { String(decoding: bytes, as: UTF8.self).lowercased() }
        var isString: Bool { bytes.first == UInt8(ascii: "'") }
        var isName: Bool { bytes.first == UInt8(ascii: "`") }
        var mayBeInexact: Bool { isString && bytes.contains { $0 == UInt8(ascii: "?") || $0 >= 0x80 } }
    }

    private static let wordsAfterDefault: Set<String> = [
        "on", "auto_increment", "comment", "check", "invisible", "without", "ref_system_id",
    ]
    /// The default of any other type is printed as an expression, which is exact.
    private static let typesWithLiteralDefault: Set<String> = ["char", "varchar", "binary", "varbinary", "enum", "set"]
    private static let probe: String = "ddbnode.definition_probe"

    private var items: [[Token]] = []
    /// The table's options and partitions.
    private var tail: [UInt8] = []

    /// The session must quote names with backquotes.
    package init(_ text: DDLText) {
        let bytes: [UInt8] = text.bytes
        var depth: Int = -1
        var index: Int = 0
        while let start = bytes[index...].firstIndex(where: { $0 != 0x20 && $0 != 0x0A }) {
            let end: Int = Self.endOfToken(at: start, in: bytes)
            if bytes[start] == UInt8(ascii: ")") { depth -= 1 }
            if depth < 0, !items.isEmpty {
                tail = Array(bytes[end...])
                return
            }
            if bytes[start] == UInt8(ascii: depth < 0 ? "(" : ","), depth <= 0 {
                items.append([])
            } else if depth >= 0 {
                items[items.count - 1].append(
                    Token(blanks: Array(bytes[index..<start]), bytes: Array(bytes[start..<end]), depth: depth))
            }
            if bytes[start] == UInt8(ascii: "(") { depth += 1 }
            index = end
        }
    }

    private static func endOfToken(at start: Int, in bytes: [UInt8]) -> Int {
        func isWordByte(_ byte: UInt8) -> Bool {
            byte == 0x5F || (0x30...0x39).contains(byte) || (0x61...0x7A).contains(byte | 0x20)
        }
        let quote: UInt8 = bytes[start]
        guard quote == UInt8(ascii: "'") || quote == UInt8(ascii: "`") else {
            return isWordByte(quote) ? bytes[start...].firstIndex { !isWordByte($0) } ?? bytes.count : start + 1
        }
        var index: Int = start + 1
        while index < bytes.count {
            let isDoubled: Bool = bytes[index] == quote && bytes[(index + 1)...].first == quote
            if bytes[index] == quote, !isDoubled { return index + 1 }
            index += isDoubled || bytes[index] == UInt8(ascii: "\\") && quote == UInt8(ascii: "'") ? 2 : 1
        }
        return bytes.count
    }

    package func statement(named name: String) -> [UInt8] {
        let list: [[UInt8]] = items.map { $0.flatMap { $0.blanks + $0.bytes } }
        return Array("CREATE TABLE \(name) (".utf8) + list.joined(separator: ",".utf8) + "\n)".utf8 + tail
    }

    package mutating func removeForeignKeys() {
        items.removeAll { $0.count > 2 && $0[0].word == "constraint" && $0[2].word == "foreign" }
    }

    package mutating func removeDefaultsFromSequences() {
        for (index, item) in items.enumerated() {
            guard let range = Self.defaultClause(of: item),
                item[range].contains(where: { ["nextval", "lastval", "setval"].contains($0.word) })
            else { continue }
            items[index].removeSubrange(range)
        }
    }

    private static func defaultClause(of item: [Token]) -> Range<Int>? {
        guard item.first?.isName == true, let start = item.firstIndex(where: { $0.depth == 0 && $0.word == "default" })
        else { return nil }
        return
            start..<(item[start...].firstIndex { $0.depth == 0 && wordsAfterDefault.contains($0.word) } ?? item.count)
    }

    /// The server prints only six digits of a FLOAT. It does not reveal the others for a NOT NULL column of an empty table.
    private mutating func restoreFloatDefaults(of table: Table, on server: BlockingConnection) throws(OperationFailure)
    {
        for (index, item) in items.enumerated() where item.count > 2 && item[1].word == "float" {
            guard let clause = Self.defaultClause(of: item), case let value = clause.dropFirst(),
                Double(item[value].map(\.word).joined()) != nil
            else { continue }
            let column: String = String(decoding: item[0].bytes, as: UTF8.self)
            let exact: String = try server.textValue(
                "SELECT CAST(DEFAULT(t.\(column)) AS DOUBLE) FROM (SELECT 1) one LEFT JOIN \(table.quotedName) t ON TRUE LIMIT 1"
            )
            guard !exact.isEmpty else { continue }
            items[index].replaceSubrange(value, with: [Token(blanks: [0x20], bytes: Array(exact.utf8), depth: 0)])
        }
    }

    /// - Parameter server: the table's server, on which this creates temporary tables.
    package mutating func restoreExactValues(of table: Table, on server: BlockingConnection) throws(OperationFailure) {
        try restoreFloatDefaults(of: table, on: server)
        for (index, item) in items.enumerated()
        where item.count > 2 && item[0].isName && Self.typesWithLiteralDefault.contains(item[1].word)
            && item.contains(where: \.mayBeInexact)
        {
            let column: String = String(decoding: item[0].bytes, as: UTF8.self)
            try server.run(
                "CREATE OR REPLACE TEMPORARY TABLE \(Self.probe) ENGINE=InnoDB SELECT \(column) FROM \(table.quotedName) LIMIT 0"
            )
            func literal(inserting value: String) throws(OperationFailure) -> [UInt8] {
                try server.run("DELETE FROM \(Self.probe)", "INSERT INTO \(Self.probe) VALUES (\(value))")
                return Array("x'\(try server.textValue("SELECT HEX(CONCAT(\(column))) FROM \(Self.probe)"))'".utf8)
            }
            let members: [Int] = item.indices.dropFirst(3).prefix { item[$0].depth > 0 }.filter { item[$0].isString }
            for (number, member) in members.enumerated() where item[member].mayBeInexact {
                items[index][member].bytes = try literal(
                    inserting: item[1].word == "set" ? "1 << \(number)" : "\(number + 1)")
            }
            guard let clause = Self.defaultClause(of: item), clause.count > 1, item[clause.lowerBound + 1].mayBeInexact
            else { continue }
            items[index][clause.lowerBound + 1].bytes = try literal(inserting: "DEFAULT")
        }
    }
}
