import BlockingClient
import ClusterModel

/// One line of SHOW GRANTS, without its grantee and that account's credentials.
struct Grant: Equatable, Sendable, CustomStringConvertible {
    enum Kind: Sendable {
        case privileges, role, defaultRole
        /// MySQL can exempt a database from a global privilege.
        case partialRevoke
    }

    var kind: Kind
    /// They are sorted, as are the columns of each.
    var privileges: [String] = []
    /// A role, or the text after ON.
    var subject: String
    /// Whether the grantee may pass it on.
    var isDelegable: Bool = false

    /// Returns nil for a line that grants nothing, or that belongs to a role of the grantee.
    init?(_ line: String, grantee: String) {
        let tokens: [DDLToken] = DDLToken.split(line)
        func index(of words: String...) -> Int? { tokens.firstIndex { $0.depth == 0 && words.contains($0.word) } }
        guard let to = index(of: "to", "from", "for"), tokens.dropFirst(to + 1).first?.content == grantee else {
            return nil
        }
        isDelegable = tokens.has("with grant option") || tokens.has("with admin option")
        guard let on = index(of: "on") else {
            kind = tokens[0].word == "set" ? .defaultRole : .role
            subject = tokens[..<to].dropFirst(kind == .role ? 1 : 3).text
            return
        }
        kind = tokens[0].word == "revoke" ? .partialRevoke : .privileges
        subject = tokens[on + 1..<to].text
        privileges = tokens[1..<on].split { $0.depth == 0 && $0.word == "," }.map { privilege in
            let columns: [String] = privilege.filter { $0.depth > 0 && $0.word != "," }.map {
                Quoting.identifier($0.content)
            }
            return privilege.prefix { $0.word != "(" }.text
                + (columns.isEmpty ? "" : " (\(columns.sorted().joined(separator: ", ")))")
        }.filter { $0 != "USAGE" }.sorted()
        if isEmpty { return nil }
    }

    var isEmpty: Bool { kind == .privileges && privileges.isEmpty && !isDelegable }
    var isProxy: Bool { privileges == ["PROXY"] }
    /// Whether it concerns all objects of the server or of a database.
    var isBroad: Bool { kind == .privileges && subject.hasSuffix(".*") }

    /// The database of its object, whatever the object's kind. A role has none.
    var database: String? {
        let tokens: [DDLToken] = DDLToken.split(subject)
        return zip(tokens, tokens.dropFirst()).first { $0.1.word == "." }?.0.content
    }

    /// The part of a difference's name that tells an account's grants apart.
    var aspect: String {
        let name: String = DDLToken.split(subject).map {
            $0.isName || !$0.blanks.isEmpty ? ($0.blanks.isEmpty ? "" : ":") + $0.content : $0.word
        }
        .joined()
        return kind == .defaultRole ? "default-role" : (kind == .role ? "role:" : isProxy ? "proxy:" : "grant:") + name
    }

    private var object: String {
        kind == .role || kind == .defaultRole
            ? subject : "\(privileges.isEmpty ? "USAGE" : privileges.joined(separator: ", ")) ON \(subject)"
    }
    private var option: String { isDelegable ? " WITH \(kind == .role ? "ADMIN" : "GRANT") OPTION" : "" }
    var description: String { object + option }

    var summary: String {
        privileges.count > 6 ? "\(privileges.prefix(5).joined(separator: ", ")) and others ON \(subject)" : description
    }

    func grantSQL(to account: String) -> String {
        kind == .defaultRole ? "SET DEFAULT ROLE \(subject) FOR \(account)" : "GRANT \(object) TO \(account)\(option)"
    }

    func revokeSQL(from account: String) -> [String] {
        guard kind != .defaultRole else { return ["SET DEFAULT ROLE NONE FOR \(account)"] }
        let hasOption: Bool = isDelegable && kind == .privileges && !isProxy
        return (hasOption ? ["REVOKE GRANT OPTION ON \(subject) FROM \(account)"] : [])
            + (kind == .role || !privileges.isEmpty ? ["REVOKE \(object) FROM \(account)"] : [])
    }
}
