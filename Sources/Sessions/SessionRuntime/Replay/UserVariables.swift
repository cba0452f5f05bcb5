import ClusterModel

/// The SQL that copies a connection's user variables by value, with their types and collations.
struct UserVariables {
    private static let countMax: Int = 1000
    /// The limit for all values together.
    private static let bytesMax: Int = 256 << 10
    /// The table truncates longer names.
    private static let listedNameLength: Int = 64

    /// The table truncates long values, so only the names and types are read from it.
    static let listSQL: String = """
        SELECT CAST(VARIABLE_NAME AS BINARY), CAST(VARIABLE_TYPE AS BINARY) FROM information_schema.USER_VARIABLES \
        LIMIT \(countMax + 1)
        """

    private var variables: [(name: String, type: String)] = []

    /// Returns nil if there are too many variables, or if a name could mean something else in another character set.
    init?(_ rows: [[String?]]) {
        guard rows.count <= Self.countMax else { return nil }
        for fields in rows {
            var row: RowReader = RowReader(fields)
            guard let name = row.optionalText(), let type = row.optionalText() else { return nil }
            guard name.count < Self.listedNameLength else { return nil }
            guard name.utf8.allSatisfy({ (0x20..<0x7f).contains($0) && !"`\\".utf8.contains($0) }) else { return nil }
            variables.append(("@`\(name)`", type))
        }
    }

    /// A query for each variable's text, in hexadecimal if it is a string, and its character set and collation. It is
    /// nil if there are none.
    var valuesSQL: String? {
        let columns = variables.flatMap { name, type in
            // HEX() writes its digits in the connection's character set, which may be utf16.
            let hex: String = "CONVERT(HEX(LEFT(CAST(\(name) AS BINARY), \(Self.bytesMax + 1))) USING ascii)"
            // A geometry is listed as a string, and would be copied as one. It allows no arithmetic, so the query then
            // fails.
            let charset: String = "IF(FALSE, \(name) + 0, CHARSET(\(name)))"
            return [type == "VARCHAR" ? hex : name, charset, "COLLATION(\(name))"]
        }
        return columns.isEmpty
            ? nil : "SELECT \(columns.map { "CAST(\($0) AS BINARY)" }.joined(separator: ", ")) LIMIT 1"
    }

    /// Returns the list for a SET statement, or nil if a value is too large or of an unknown type.
    func assignments(_ fields: [String?]) -> String? {
        var row: RowReader = RowReader(fields)
        var digitCount: Int = 0
        var list: [String] = []
        for variable in variables {
            let text: String? = row.optionalText()
            digitCount += text?.utf8.count ?? 0
            // A byte takes two hexadecimal digits.
            guard digitCount <= 2 * Self.bytesMax else { return nil }
            guard let charset = row.optionalText(), let collation = row.optionalText(),
                let literal = Self.literal(text, type: variable.type, charset: charset, collation: collation)
            else { return nil }
            list.append("\(variable.name)=\(literal)")
        }
        return list.joined(separator: ", ")
    }

    private static func literal(_ text: String?, type: String, charset: String, collation: String) -> String? {
        let number = text.map { "'\($0)'" } ?? "NULL"
        switch type {
        case "INT": return "CAST(\(text ?? "NULL") AS SIGNED)"
        case "INT UNSIGNED": return "CAST(\(text ?? "NULL") AS UNSIGNED)"
        case "DOUBLE": return "CAST(\(number) AS DOUBLE)"
        // A literal with a point keeps all digits and the scale, even beyond the limits of a column.
        case "DECIMAL": return text.map { $0.contains(".") ? $0 : $0 + "." } ?? "CAST(NULL AS DECIMAL)"
        case "VARCHAR":
            guard charset != "binary" else { return text.map { "_binary x'\($0)'" } ?? "NULL" }
            return (text.map { "_\(charset) x'\($0)'" } ?? "CONVERT(NULL USING \(charset))") + " COLLATE \(collation)"
        default: return nil
        }
    }
}
