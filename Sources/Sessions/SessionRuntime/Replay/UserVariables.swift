import ClusterModel
import MariaDBConnector
import SchemaCatalog
import SessionMachine

/// What is known of the user variables after a statement.
enum VariableCopy {
    case unassigned
    case copied(SessionSetting)
    case uncopied
}

/// The SQL that copies a connection's user variables by value, with their types and collations.
enum UserVariables {
    private static let countMax: Int = 1000
    /// The table truncates longer names.
    private static let listedNameLength: Int = 64
    private static let columnsPerVariable: Int = 5

    /// This query replaces the warnings and the counts.
    static let listSQL: String =
        "SELECT CAST(VARIABLE_NAME AS BINARY) FROM information_schema.USER_VARIABLES LIMIT \(countMax + 1)"

    /// Returns nil if there are too many variables, or if a name could mean something else in another character set.
    static func names(in listed: SmallResult) -> [String]? {
        let names: [String] = listed.rows.firstColumn
        let arePlain: Bool = names.allSatisfy { name in
            name.count < listedNameLength
                && name.utf8.allSatisfy { (0x20..<0x7f).contains($0) && !"`\\".utf8.contains($0) }
        }
        return arePlain && names.count == listed.rows.count && names.count <= countMax ? names : nil
    }

    /// Each variable has a column of its type, and then whether it is NULL, its bytes, its character set and its
    /// collation.
    static func columns(of names: [String]) -> String {
        names.map { name in
            let variable: String = "@`\(name)`"
            let bytes: String = "LEFT(CAST(\(variable) AS BINARY), \(SessionSetting.userVariableBytesMax))"
            // HEX() writes its digits in the connection's character set, which may be utf16.
            let texts: [String] = [
                "IF(\(variable) IS NULL, _binary'1', _binary'0')", "CONVERT(HEX(\(bytes)) USING ascii)",
                "CHARSET(\(variable))", "COLLATION(\(variable))",
            ]
            return (["IF(FALSE, \(variable), NULL)"] + texts.map { "CAST(\($0) AS BINARY)" }).joined(separator: ", ")
        }.joined(separator: ", ")
    }

    /// Returns nil if the values are too large, or one is of a type that no literal has.
    ///
    /// - Parameter first: the index of the first of `columns` in the result.
    static func setting(of names: [String], _ result: SmallResult, from first: Int) -> SessionSetting? {
        var row: RowReader = RowReader(result.rows.first ?? [])
        row.skip(first)
        var digitCount: Int = 0
        var assignments: [String] = []
        for (index, name) in names.enumerated() {
            row.skip()
            let isNull: Bool = row.text() == "1"
            let hex: String? = row.optionalText()
            digitCount += hex?.utf8.count ?? 0
            // A byte takes two digits. HEX() gives NULL for a result beyond `max_allowed_packet`.
            guard digitCount < 2 * SessionSetting.userVariableBytesMax, isNull == (hex == nil) else { return nil }
            let type: SmallResult.ValueType = result.valueType(first + index * columnsPerVariable)
            guard let charset = row.optionalText(), let collation = row.optionalText(),
                let literal = literal(hex, type, charset: charset, collation: collation)
            else { return nil }
            assignments.append("@`\(name)`=\(literal)")
        }
        return SessionSetting(userVariables: names, Array("SET \(assignments.joined(separator: ", "))".utf8))
    }

    private static func text(ofHex hex: String) -> String {
        let nibbles: [UInt8] = hex.compactMap(\.hexDigitValue).map { UInt8($0) }
        let bytes: [UInt8] = stride(from: 1, to: nibbles.count, by: 2).map { nibbles[$0 - 1] << 4 | nibbles[$0] }
        return String(decoding: bytes, as: UTF8.self)
    }

    private static func literal(_ hex: String?, _ type: SmallResult.ValueType, charset: String, collation: String)
        -> String?
    {
        var digits: String? { hex.map(text) }
        switch type {
        case .signed: return "CAST(\(digits ?? "NULL") AS SIGNED)"
        case .unsigned: return "CAST(\(digits ?? "NULL") AS UNSIGNED)"
        case .double: return "CAST(\(digits.map { "'\($0)'" } ?? "NULL") AS DOUBLE)"
        // A literal with a point keeps all digits and the scale, even beyond the limits of a column.
        case .decimal: return digits.map { $0.contains(".") ? $0 : $0 + "." } ?? "CAST(NULL AS DECIMAL)"
        case .string:
            guard charset != "binary" else { return hex.map { "_binary x'\($0)'" } ?? "NULL" }
            return (hex.map { "_\(charset) x'\($0)'" } ?? "CONVERT(NULL USING \(charset))") + " COLLATE \(collation)"
        case .other: return nil
        }
    }
}
