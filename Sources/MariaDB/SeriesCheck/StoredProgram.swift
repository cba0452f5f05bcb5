import AdminAPI
package import BlockingClient
import ClusterModel
import StatementGate
import SystemIO

/// A trigger, a routine, an event or a view. The server parses its text again at each use, and quotes none of its
/// names, or in a view not all.
package struct StoredProgram: Sendable {
    private static let fileBytesMax: Int = 64 << 20
    private static let viewFileStart: [UInt8] = Array("TYPE=VIEW\n".utf8)

    let kind: Definition.Kind
    let name: QualifiedName
    /// The names of the modes, or their number.
    let sqlMode: String
    let characterSet: String
    /// A statement that would create the program.
    let sql: [UInt8]

    var tokens: [DDLToken] {
        var mode: LexicalMode =
            UInt64(sqlMode).map { LexicalMode(sqlModeBits: $0, clientCollationID: nil) }
            ?? LexicalMode(sqlMode: sqlMode)
        mode.charset = ClientCharset(parsing: characterSet)
        return DDLToken.split(written: sql, mode: mode)
    }

    var label: String { "\(kind.rawValue.lowercased()) \(name.quoted)" }

    /// Reads the programs of a server that runs the series for which they were written.
    package static func all(on server: BlockingConnection) throws(OperationFailure) -> [StoredProgram] {
        try Definition.all(on: server) { $0.kind.isProgram }.map {
            StoredProgram(
                kind: $0.kind,
                name: $0.qualifiedName,
                sqlMode: $0.session["sql_mode"] ?? "",
                characterSet: $0.session["character_set_client"] ?? "utf8mb4",
                sql: $0.sql.bytes
            )
        }
    }

    /// Reads the programs without having them parsed, because a newer server hides those that it cannot parse.
    ///
    /// - Parameter database: the one in which the server has the tables `proc` and `event` of this data directory.
    package static func all(in datadir: String, tablesIn database: String, on server: BlockingConnection)
        throws(OperationFailure) -> [StoredProgram]
    {
        try triggersAndViews(in: datadir, on: server) + routinesAndEvents(in: database, on: server)
    }

    private static func routinesAndEvents(in database: String, on server: BlockingConnection) throws(OperationFailure)
        -> [StoredProgram]
    {
        let returns: String = "CONCAT(IF(FIND_IN_SET('ORACLE', sql_mode), ' RETURN ', ' RETURNS '), returns)"
        let sql: String = """
            SELECT type, db, name, sql_mode, CONCAT('CREATE ', IF(aggregate = 'GROUP', 'AGGREGATE ', ''), type, ' p', \
            IF(type LIKE 'PACKAGE%', '', CONCAT('(', param_list, ')')), IF(type = 'FUNCTION', \(returns), ''), ' ', \
            IFNULL(body_utf8, body)) FROM \(database).proc WHERE db NOT IN ('mysql', 'sys', 'ddbnode') UNION ALL \
            SELECT 'EVENT', db, name, sql_mode, CONCAT('CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO ', \
            IFNULL(body_utf8, body)) FROM \(database).event
            """
        try server.run("SET NAMES utf8mb4", "SET SESSION sql_mode=''")
        return try server.textRows(sql).decode { row in
            Definition.Kind(rawValue: row.text()).map {
                StoredProgram(
                    kind: $0,
                    name: QualifiedName(database: row.text(), table: row.text()),
                    sqlMode: row.text(),
                    characterSet: "utf8mb4",
                    sql: Array(row.text().utf8)
                )
            }
        }
    }

    // MARK: Triggers and views

    private static func triggersAndViews(in datadir: String, on server: BlockingConnection) throws(OperationFailure)
        -> [StoredProgram]
    {
        func decoded(_ name: some StringProtocol) throws(OperationFailure) -> String {
            let literal: String = Quoting.stringLiteral(String(name))
            return try server.textValue("SELECT CONVERT(CONVERT(BINARY \(literal) USING filename) USING utf8mb4)")
        }
        var all: [StoredProgram] = []
        for directory in try names(in: datadir)
        where !["mysql", "sys"].contains(directory) && FileTree.isDirectory("\(datadir)/\(directory)") {
            for file in (try? names(in: "\(datadir)/\(directory)")) ?? [] {
                let path: String = "\(datadir)/\(directory)/\(file)"
                guard file.hasSuffix(".TRG") || file.hasSuffix(".frm") else { continue }
                let bytes: [UInt8] = try OperationFailure.catching { () throws(SystemError) in
                    try FileIO.readAll(path, bytesMax: fileBytesMax) ?? []
                }
                if file.hasSuffix(".TRG") {
                    all += triggers(inFile: bytes, of: try decoded(directory))
                } else if bytes.starts(with: viewFileStart) {
                    let name: String = try decoded(file.dropLast(".frm".count))
                    all.append(view(inFile: bytes, QualifiedName(database: try decoded(directory), table: name)))
                }
            }
        }
        return all
    }

    private static func view(inFile bytes: [UInt8], _ name: QualifiedName) -> StoredProgram {
        let quote: [UInt8] = [UInt8(ascii: "'")]
        let query: [UInt8] = strings(in: quote + line("query", in: bytes) + quote).first ?? []
        let characterSet: String = String(decoding: line("client_cs_name", in: bytes), as: UTF8.self)
        return StoredProgram(
            kind: .view,
            name: name,
            sqlMode: "",
            characterSet: characterSet.isEmpty ? "utf8mb4" : characterSet,
            sql: Array("CREATE VIEW v AS ".utf8) + query
        )
    }

    private static func line(_ key: String, in file: [UInt8]) -> ArraySlice<UInt8> {
        file.split(separator: 0x0A).first { $0.starts(with: "\(key)=".utf8) }?.dropFirst(key.utf8.count + 1) ?? []
    }

    private static func names(in directory: String) throws(OperationFailure) -> [String] {
        try OperationFailure.catching { () throws(SystemError) in try FileIO.entryNames(in: directory).sorted() }
    }

    /// Each line of the file is a key, and a value for each of a table's triggers.
    static func triggers(inFile bytes: [UInt8], of database: String) -> [StoredProgram] {
        func line(_ key: String) -> ArraySlice<UInt8> { Self.line(key, in: bytes) }
        let modes: [Substring] = String(decoding: line("sql_modes"), as: UTF8.self).split(separator: " ")
        let characterSets: [String] = strings(in: line("client_cs_names")).map { String(decoding: $0, as: UTF8.self) }
        return strings(in: line("triggers")).enumerated().map { index, sql in
            let tokens: [DDLToken] = DDLToken.split(written: sql)
            let name: DDLToken? = tokens.prefix { !["before", "after"].contains($0.word) }.last
            return StoredProgram(
                kind: .trigger,
                name: QualifiedName(database: database, table: name.map(spelling) ?? "?"),
                sqlMode: String(modes.dropFirst(index).first ?? ""),
                characterSet: characterSets.dropFirst(index).first ?? "utf8mb4",
                sql: sql
            )
        }
    }

    private static func spelling(of name: DDLToken) -> String {
        name.isName ? name.content : String(decoding: name.bytes.filter { $0 != UInt8(ascii: "\"") }, as: UTF8.self)
    }

    /// Reads a list of strings in single quotes, with the escapes of the server's `parse_file.cc`.
    private static func strings(in line: ArraySlice<UInt8>) -> [[UInt8]] {
        let escapes: [UInt8: UInt8] = [UInt8(ascii: "n"): 0x0A, UInt8(ascii: "0"): 0, UInt8(ascii: "z"): 0x1A]
        var strings: [[UInt8]] = []
        var open: [UInt8]?
        var rest: ArraySlice<UInt8> = line
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "\\"), let escaped = rest.popFirst() {
                open?.append(escapes[escaped] ?? escaped)
            } else if byte != UInt8(ascii: "'") {
                open?.append(byte)
            } else if let whole = open.take() {
                strings.append(whole)
            } else {
                open = []
            }
        }
        return strings
    }
}
