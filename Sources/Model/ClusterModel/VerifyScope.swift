/// The scope of `.verify`: all databases, one database, or one table.
package struct VerifyScope: Equatable, Sendable {
    package let database: String?
    package let table: String?

    package static let all = VerifyScope()

    private init() {
        database = nil
        table = nil
    }

    /// Parses `database` or `database.table`. A name may be quoted with backticks, with embedded ones doubled. Returns
    /// nil for anything else.
    package init?(_ text: String) {
        var rest = text.unicodeScalars[...]
        guard let database = Self.parseIdentifier(&rest) else { return nil }
        self.database = database
        guard !rest.isEmpty else {
            table = nil
            return
        }
        guard rest.removeFirst() == ".", let table = Self.parseIdentifier(&rest), rest.isEmpty else { return nil }
        self.table = table
    }

    /// The scope as GRANT names it.
    package var grantTarget: String {
        database.map { "\(Quoting.identifier($0)).\(table.map { Quoting.identifier($0) } ?? "*")" } ?? "*.*"
    }
    package var displayName: String { database == nil ? "every database" : grantTarget }

    private static func parseIdentifier(_ rest: inout Substring.UnicodeScalarView) -> String? {
        guard rest.first == "`" else {
            let name = rest.prefix { $0 != "." && $0 != "`" && !$0.properties.isWhitespace }
            rest = rest[name.endIndex...]
            return name.isEmpty ? nil : String(name)
        }
        rest.removeFirst()
        var name = ""
        while let next = rest.popFirst() {
            if next != "`" {
                name.unicodeScalars.append(next)
            } else if rest.first == "`" {
                name.unicodeScalars.append(rest.removeFirst())
            } else {
                return name.isEmpty ? nil : name
            }
        }
        return nil
    }
}
