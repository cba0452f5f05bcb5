import ClusterModel

/// The result of SHOW CREATE TABLE, divided into its columns, keys and constraints.
///
/// The server prints that text in utf8mb3, and so turns other characters of ENUM members and of literal defaults into
/// `?`. It prints only six digits of a FLOAT. `restoreExactValues` asks the server for these values.
package struct TableDefinition: Equatable, Sendable {
    private static let wordsAfterDefault: Set<String> = [
        "on", "auto_increment", "comment", "check", "invisible", "without", "ref_system_id", "/",
    ]
    /// The default of any other type is printed as an expression, which is exact.
    private static let typesWithLiteralDefault: Set<String> = ["char", "varchar", "binary", "varbinary", "enum", "set"]

    /// The depth of their tokens does not count the parentheses of the whole list.
    package var items: [[DDLToken]] = []
    package var options: [DDLToken] = []
    package var partitions: [DDLToken] = []

    package init(_ text: DDLText) {
        let tokens: [DDLToken] = DDLToken.split(text.bytes, depth: -1)
        let start: Int = tokens.firstIndex { $0.depth == 0 } ?? tokens.count
        let end: Int = tokens[start...].firstIndex { $0.depth < 0 } ?? tokens.count
        items = tokens[start..<end].split { $0.depth == 0 && $0.word == "," }.map(Array.init)
        options = DDLToken.split(tokens.dropFirst(end + 1).bytes)
        // MySQL puts the partitions into a comment.
        guard let first = (options.range(of: "/ * ! _ partition by") ?? options.range(of: "partition by"))?.lowerBound
        else { return }
        partitions = Array(options[first...])
        options.removeSubrange(first...)
    }

    package func statement(named name: String, isTemporary: Bool = false) -> [UInt8] {
        let head: [UInt8] = Array("CREATE \(isTemporary ? "TEMPORARY " : "")TABLE \(name) (".utf8)
        return head + items.map(\.bytes).joined(separator: ",".utf8) + "\n)".utf8 + (options + partitions).bytes
    }

    package mutating func removeForeignKeys() { items.removeAll { $0.has("constraint _ foreign key") } }

    package var foreignKeys: [[DDLToken]] { items.filter { $0.has("constraint _ foreign key") } }

    /// Lets the defaults draw from the sequences of another database, and removes those that draw from any other.
    /// Returns their columns.
    package mutating func moveSequences(of database: String, to copy: String?) -> [String] {
        var columns: [String] = []
        for (index, item) in items.enumerated() {
            guard let range = Self.defaultClause(of: item) else { continue }
            // The server prints a call as the function, a parenthesis, the database, a dot and the sequence.
            let names: [Int] = range.filter { ["nextval", "lastval", "setval"].contains(item[$0].word) }.map { $0 + 2 }
            if let copy,
                names.allSatisfy({ $0 + 1 < item.count && item[$0].content == database && item[$0 + 1].word == "." })
            {
                for name in names { items[index][name].bytes = Array(Quoting.identifier(copy).utf8) }
            } else if !names.isEmpty {
                items[index].removeSubrange(range)
                columns.append(item[0].content)
            }
        }
        return columns
    }

    /// MariaDB 10.11 and 11.8 print that word in different places.
    package mutating func moveInvisibleToEnd() {
        for (index, item) in items.enumerated() {
            if let found = item.firstIndex(where: { $0.depth == 0 && $0.word == "invisible" }) {
                items[index].append(items[index].remove(at: found))
            }
        }
    }

    /// Keeps what MariaDB 10.11 prints reliably of a binary default, which is ASCII other than `?`. The result serves
    /// only for a comparison.
    package mutating func reduceBinaryDefaults() {
        let escapes: [UInt8: String] = [0: "\\0", 0x0A: "\\n", 0x0D: "\\r", 0x5C: "\\\\", 0x27: "''"]
        for (index, item) in items.enumerated() where item.count > 2 && item[1].word.hasSuffix("binary") {
            guard let value = Self.defaultClause(of: item)?.dropFirst() else { continue }
            var text: [UInt8] = Array(item[value].flatMap(\.bytes))
            if let digits = String(decoding: text, as: UTF8.self).wholeMatch(of: /x'([0-9A-Fa-f]*)'/)?.1 {
                let bytes: [UInt8] = digits.matches(of: /../).compactMap { UInt8($0.0, radix: 16) }
                text = [0x27] + bytes.flatMap { escapes[$0].map { Array($0.utf8) } ?? [$0] } + [0x27]
            }
            items[index].replaceSubrange(
                value,
                with: [DDLToken(blanks: [0x20], bytes: text.filter { $0 < 0x80 && $0 != 0x3F }, depth: 0)]
            )
        }
    }

    package static func defaultClause(of item: [DDLToken]) -> Range<Int>? {
        guard item.first?.isName == true, let start = item.firstIndex(where: { $0.depth == 0 && $0.word == "default" })
        else { return nil }
        return
            start..<(item[start...].firstIndex { $0.depth == 0 && wordsAfterDefault.contains($0.word) } ?? item.count)
    }

    /// This only reads, so it needs no privilege but SELECT. MySQL does not reveal the members of an ENUM or a SET.
    ///
    /// - Parameter table: the quoted name of the table on that server.
    package mutating func restoreExactValues(of table: String, on server: BlockingConnection) throws(OperationFailure) {
        for value in inexactValues(of: table, withMembers: server.isMariaDB) {
            let text: String = try server.textValue(value.sql)
            let first: DDLToken = items[value.item][value.tokens.lowerBound]
            let exact: DDLToken = DDLToken(
                blanks: first.blanks,
                bytes: Array((value.isHex ? "x'\(text)'" : text).utf8),
                depth: first.depth
            )
            items[value.item].replaceSubrange(value.tokens, with: [exact])
        }
    }

    /// Returns a query for each value that the text may not show exactly.
    package func exactValuesSQL(of table: String) -> [String] { inexactValues(of: table, withMembers: true).map(\.sql) }

    private struct InexactValue {
        let item: Int
        let tokens: Range<Int>
        let sql: String
        var isHex: Bool = true
    }

    private func inexactValues(of table: String, withMembers: Bool) -> [InexactValue] {
        func mayBeInexact(_ token: DDLToken) -> Bool {
            token.isString && token.bytes.contains { $0 == UInt8(ascii: "?") || $0 >= 0x80 }
        }
        var values: [InexactValue] = []
        for (index, item) in items.enumerated() where item.count > 2 && item[0].isName {
            let column: String = Quoting.identifier(item[0].content)
            let type: String = item[1].word
            let members: [Int] = item.indices.dropFirst(3).prefix { item[$0].depth > 0 }.filter { item[$0].isString }
            for (number, member) in members.enumerated() where mayBeInexact(item[member]) && withMembers {
                let value: String = type == "set" ? "1 << \(number)" : "\(number + 1)"
                let sql: String =
                    "BEGIN NOT ATOMIC DECLARE v TYPE OF \(table).\(column) DEFAULT \(value); SELECT HEX(CONCAT(v)); END"
                values.append(InexactValue(item: index, tokens: member..<(member + 1), sql: sql))
            }
            guard let value = Self.defaultClause(of: item)?.dropFirst(), let first = item[value].first else { continue }
            // A derived table keeps the default, and has it even without a row. The index hint fails if a view has
            // replaced the table.
            let source: String =
                "FROM (SELECT 1) one LEFT JOIN (SELECT \(column) c FROM \(table) USE INDEX () LIMIT 0) t ON TRUE"
            let isLiteral: Bool = value.count == 1 && (first.isString || first.word.hasPrefix("0x"))
            if type == "float", Double(item[value].map(\.content).joined()) != nil {
                values.append(
                    InexactValue(item: index, tokens: value, sql: "SELECT DEFAULT(c) + 0e0 \(source)", isHex: false)
                )
            } else if isLiteral, Self.typesWithLiteralDefault.contains(type),
                mayBeInexact(first) || !first.isString || type.hasSuffix("binary")
            {
                values.append(InexactValue(item: index, tokens: value, sql: "SELECT HEX(CONCAT(DEFAULT(c))) \(source)"))
            }
        }
        return values
    }
}
