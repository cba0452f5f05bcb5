import ByteCoding
import Digests
package import MariaDBConnector

/// The procedure by which a node sets a connection's `CONNECTION_ID()`, for which a client's account lacks the
/// privilege.
///
/// Every account may call it, so each call needs a token. A token is valid only for one change from one ID to another.
package struct ConnectionIDProcedure: Sendable {
    private static let name: String = "ddbnode.set_connection_id"
    /// This procedure has the node's secret, so it is in the database that dumps and comparisons of nodes leave out.
    private static let checkName: String = "sys.ddbnode_check_token"
    /// Dropping the database `ddbnode` leaves that procedure behind.
    package static let checkRemovalSQL: String =
        "DELETE FROM mysql.proc WHERE db = 'sys' AND LEFT(name, 8) = 'ddbnode_'"

    private let secret: String

    /// The secret follows from the password of the node's administrator, which it does not reveal.
    package init(administrator: DatabaseAccount) {
        secret = Hex.encode(Digests.sha1(Array((administrator.password + Self.name).utf8)))
    }

    var definitionSQL: [String] {
        let create: String = "SET STATEMENT sql_mode='' FOR CREATE OR REPLACE PROCEDURE"
        let parameters: String = "(id BIGINT UNSIGNED, token BINARY(20)) SQL SECURITY DEFINER"
        return [
            "CREATE DATABASE IF NOT EXISTS sys",
            """
            \(create) \(Self.checkName)\(parameters) IF NOT (token <=> UNHEX(SHA1(CONCAT(CONNECTION_ID(), ',', id, \
            ',\(secret)')))) OR id IS NULL THEN SIGNAL SQLSTATE '42000' SET MYSQL_ERRNO = 1227, MESSAGE_TEXT = 'only \
            the node may call this procedure'; END IF
            """,
            """
            \(create) \(Self.name)\(parameters) BEGIN CALL \(Self.checkName)(id, token); SET SESSION pseudo_thread_id \
            = id; END
            """,
            "GRANT EXECUTE ON PROCEDURE \(Self.name) TO PUBLIC",
        ]
    }

    package func callSQL(from present: UInt, to id: UInt) -> String {
        "CALL \(Self.name)(\(id), x'\(Hex.encode(Digests.sha1(Array("\(present),\(id),\(secret)".utf8))))')"
    }
}
