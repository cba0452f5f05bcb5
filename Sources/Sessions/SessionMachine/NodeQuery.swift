package import ClusterModel
import MySQLProtocol
import StatementGate

/// A statement that the node answers itself, because the database would answer for its connection instead of the
/// session.
package enum NodeQuery: Equatable {
    /// `SELECT @@last_gtid`. Because the node answers it, the session need not keep the connection of its last write.
    case lastGTID(column: String, GTID?)
    /// `SHOW STATUS LIKE 'Ssl_cipher'`
    case tlsCipher
    /// `SHOW STATUS LIKE 'Ssl_version'`
    case tlsVersion
    /// KILL, with the text that follows the keyword.
    case kill([UInt8])

    /// Returns the column name if the statement reads only `@@last_gtid`.
    static func lastGTIDColumn(_ statement: Statement) -> String? {
        let sql = statement.sql
        guard statement.classification.sessionFacts.contains(.readsLastGTID), sql.count < 40,
            !sql.dropLast().contains(UInt8(ascii: ";"))
        else {
            return nil
        }
        return ["SELECT @@LAST_GTID": "@@last_gtid", "SELECT @@SESSION.LAST_GTID": "@@session.last_gtid"][
            SQLText.firstWords(3, of: sql)
        ]
    }

    /// Whether the text after KILL ends with a session's ID.
    static func namesSession(_ target: [UInt8]) -> Bool {
        String(decoding: target, as: UTF8.self).split(whereSeparator: \.isWhitespace).last.flatMap { UInt32($0) }
            .flatMap { SessionID($0) } != nil
    }

    static func parseTLSStatusQuery(_ sql: [UInt8]) -> NodeQuery? {
        guard sql.count < 80, sql.count > 20, sql[1] | 0x20 == UInt8(ascii: "h") else { return nil }
        let tokens = SQLText.firstWords(6, of: sql).split(separator: " ").filter { !["SESSION", "LOCAL"].contains($0) }
        guard tokens.count == 4, tokens[...2] == ["SHOW", "STATUS", "LIKE"] else { return nil }
        return ["SSL_CIPHER": .tlsCipher, "SSL_VERSION": .tlsVersion][
            tokens[3].dropFirst().prefix { $0 != "'" && $0 != "\"" }
        ]
    }
}
