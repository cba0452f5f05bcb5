import ClusterModel

/// The result of SHOW CREATE TABLE, divided into its columns, keys and constraints.
///
/// The server prints that text in utf8mb3, and so turns other characters of ENUM members and of literal defaults into `?`.
/// It prints only six digits of a FLOAT. `restoreExactValues` asks the server for these values.
package struct TableDefinition: Equatable, Sendable {
    private static let wordsAfterDefault: Set<String> = ["on", "auto_increment", "comment", "check", "invisible", "without", "ref_system_id", "/"]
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
        guard let first = (options.range(of: "/ * ! _ partition by") ?? options.range(of: "partition by"))?.lowerBound else { return }
        partitions = Array(options[first...])
        options.removeSubrange(first...)
    }

    package func statement(named name: String, isTemporary: Bool = false) -> [UInt8] {
        let head: [UInt8] = Array("CREATE \(isTemporary ? "TEMPORARY " : "")TABLE \(name) (".utf8)
        return head + items.map(\.bytes).joined(separator: ",".utf8) + "\n)".utf8 + (options + partitions).bytes
    }

    package mutating func removeForeignKeys() { items.removeAll { $0.has("constraint _ foreign key") } }

    package mutating func removeDefaultsFromSequences() {
        for (index, item) in items.enumerated() {
            guard let range = Self.defaultClause(of: item), item[range].contains(where: { ["nextval", "lastval", "setval"].contains($0.word) }) else {
                continue
            }
            items[index].removeSubrange(range)
        }
    }

    package static func defaultClause(of item: [DDLToken]) -> Range<Int>? {
        guard item.first?.isName == true, let start = item.firstIndex(where: { $0.depth == 0 && $0.word == "default" }) else { return nil }
        return start..<(item[start...].firstIndex { $0.depth == 0 && wordsAfterDefault.contains($0.word) } ?? item.count)
    }

    /// This only reads, so it needs no privilege but SELECT. MySQL does not reveal the members of an ENUM or a SET.
    ///
    /// - Parameter table: the quoted name of the table on that server.
    package mutating func restoreExactValues(of table: String, on server: BlockingConnection) throws(OperationFailure) {
        func mayBeInexact(_ token: DDLToken) -> Bool { token.isString && token.bytes.contains { $0 == UInt8(ascii: "?") || $0 >= 0x80 } }
        for (index, item) in items.enumerated() where item.count > 2 && item[0].isName {
            let column: String = Quoting.identifier(item[0].content)
            let type: String = item[1].word
            let members: [Int] = item.indices.dropFirst(3).prefix { item[$0].depth > 0 }.filter { item[$0].isString }
            for (number, member) in members.enumerated() where mayBeInexact(item[member]) && server.isMariaDB {
                let value: String = type == "set" ? "1 << \(number)" : "\(number + 1)"
                let hex: String = try server.textValue(
                    "BEGIN NOT ATOMIC DECLARE v TYPE OF \(table).\(column) DEFAULT \(value); SELECT HEX(CONCAT(v)); END")
                items[index][member].bytes = Array("x'\(hex)'".utf8)
            }
            guard let value = Self.defaultClause(of: item)?.dropFirst(), let first = item[value].first else { continue }
            // A derived table keeps the default, and has it even without a row.
            let source: String = "FROM (SELECT 1) one LEFT JOIN (SELECT \(column) c FROM \(table) LIMIT 0) t ON TRUE"
            let isLiteral: Bool = value.count == 1 && (first.isString || first.word.hasPrefix("0x"))
            let exact: String
            if type == "float", Double(item[value].map(\.content).joined()) != nil {
                exact = try server.textValue("SELECT DEFAULT(c) + 0e0 \(source)")
            } else if isLiteral, Self.typesWithLiteralDefault.contains(type), mayBeInexact(first) || !first.isString || type.hasSuffix("binary") {
                exact = "x'\(try server.textValue("SELECT HEX(CONCAT(DEFAULT(c))) \(source)"))'"
            } else {
                continue
            }
            items[index].replaceSubrange(value, with: [DDLToken(blanks: [0x20], bytes: Array(exact.utf8), depth: 0)])
        }
    }
}
