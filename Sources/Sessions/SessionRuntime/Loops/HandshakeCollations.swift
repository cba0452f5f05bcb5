package import ClusterModel
import MariaDBConnector
import MySQLProtocol

/// The collation that a server gives a session for each ID in a client's handshake.
package struct HandshakeCollations: Equatable, Sendable {
    /// The prefix of this type's rows among the session defaults.
    static let prefix: String = "collation."
    static let rowsSQL: String = """
        SELECT CONCAT('\(prefix)', ID), COLLATION_NAME FROM information_schema.COLLATIONS WHERE ID IS NOT NULL \
        UNION ALL SELECT '\(prefix)unknown', @@GLOBAL.collation_connection \
        /*M!110200 UNION ALL SELECT '\(prefix)replacements', @@GLOBAL.character_set_collations */
        """

    /// The ID with which the node's own connections log in.
    private static let ownID: UInt16 = 45
    /// The ID of the character set `filename`, which the server knows but does not list.
    private static let filenameID: UInt16 = 17
    private static let unparsableCharsets: Set<String> = ["filename", "ucs2", "utf16", "utf16le", "utf32"]

    /// It is empty until a database has answered.
    private var names: [UInt16: String] = [:]
    private var nameForUnknownID: String?
    /// The collations that `character_set_collations` puts in the place of a character set's built-in default.
    private var replacements: [String: String] = [:]

    init(_ variables: [String: String]) {
        for (key, name) in variables where key.hasPrefix(Self.prefix) {
            if let id = UInt16(key.dropFirst(Self.prefix.count)) { names[id] = name }
        }
        nameForUnknownID = variables[Self.prefix + "unknown"]
        for pair in (variables[Self.prefix + "replacements"] ?? "").split(separator: ",").map({
            $0.split(separator: "=")
        })
        where pair.count == 2 && pair[0].hasPrefix("utf8") {
            replacements[pair[0] + "_general_ci"] = String(pair[1])
        }
    }

    /// Returns the value of `LoginOptions.collation`. It throws the server's error for a character set in which SQL
    /// cannot be written.
    package func collation(forID id: UInt16) throws(ReplyError) -> String? {
        let name: String? = id == Self.filenameID ? "filename" : name(of: id) ?? nameForUnknownID
        if let charset = name.map({ String($0.prefix { $0 != "_" }) }), Self.unparsableCharsets.contains(charset) {
            let message: String = "Variable 'character_set_client' can't be set to the value of '\(charset)'"
            throw ReplyError(number: 1231, state: "42000", message: Array(message.utf8))
        }
        return name == self.name(of: Self.ownID) ? nil : name
    }

    private func name(of id: UInt16) -> String? {
        (names.isEmpty ? LoginOptions.builtInCollation(id: id) : names[id]).map { replacements[$0] ?? $0 }
    }

    /// Replaces a collation that another node has chosen and this server does not know, as the server would replace its
    /// ID.
    func adopting(_ options: LoginOptions) -> LoginOptions {
        // The catalog lists the UCA 14.0.0 collations without IDs, and every supported series has them.
        guard let name = options.collation, !names.isEmpty, !name.contains("_uca1400_"), !names.values.contains(name)
        else { return options }
        var adopted: LoginOptions = options
        adopted.collation = (try? collation(forID: 0)) ?? nil
        return adopted
    }
}
