import CMariaDB
package import MySQLProtocol

/// An error reported by MariaDB or libmariadb.
package struct DatabaseError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The MariaDB error number. 2000 to 2999 are client errors from libmariadb.
    package let number: UInt32
    /// The five-character SQLSTATE.
    package let sqlState: String
    package let message: [UInt8]

    package init(number: UInt32, state: String, message: [UInt8]) {
        self.number = number
        self.sqlState = state
        self.message = message
    }

    /// ER_NO_SUCH_TABLE, ER_BAD_DB_ERROR
    package var isMissingTable: Bool { number == 1146 || number == 1049 }

    init(_ mysql: UnsafeMutablePointer<MYSQL>) {
        self.init(
            number: mysql_errno(mysql),
            state: String(cString: mysql_sqlstate(mysql)),
            message: Array(String(cString: mysql_error(mysql)).utf8)
        )
    }

    /// Creates an error from the server's ERR packet.
    package init(_ packet: ERRPacket) {
        self.init(number: UInt32(packet.code), state: packet.sqlState, message: packet.messageBytes)
    }

    private init(_ number: Int32, _ message: String) {
        self.init(number: UInt32(number), state: "HY000", message: Array(message.utf8))
    }

    static let cannotConnectCode = UInt32(CR_CONN_HOST_ERROR)
    package static let closed = DatabaseError(CR_SERVER_GONE_ERROR, "the database connection is closed")
    package static let interrupted: DatabaseError = DatabaseError(
        number: 1317,
        state: "70100",
        message: Array("Query execution was interrupted".utf8)
    )
    static let connectionLost = DatabaseError(CR_SERVER_LOST, "the database closed the connection during the statement")
    static let malformedReply = DatabaseError(CR_MALFORMED_PACKET, "the database sent a malformed reply")
    static let connectTimedOut = DatabaseError(CR_CONN_HOST_ERROR, "the database did not answer the login in time")
    static let outOfMemory = DatabaseError(CR_OUT_OF_MEMORY, "out of memory")
    static let serverTooOld = DatabaseError(
        CR_VERSION_ERROR,
        "the server lacks CLIENT_DEPRECATE_EOF; use MariaDB 10.2 or later"
    )
    static let tlsRequired = DatabaseError(
        CR_SSL_CONNECTION_ERROR,
        "the server requires TLS, which this connection does not support; allow the account to log in without TLS"
    )

    /// The server's ER_STMT_HAS_NO_OPEN_CURSOR.
    package static func noCursor(_ statement: UInt32) -> DatabaseError {
        DatabaseError(1421, "The statement (\(statement)) has no open cursor.")
    }

    /// Uses the code ER_NET_READ_ERROR, so that the failure is not taken to mean that the database is down.
    static let clientGone = DatabaseError(1158, "the client did not complete its login")

    /// Uses the code ER_CONNECTION_KILLED.
    static let cannotRepeatLogin = DatabaseError(
        1927,
        "this account's login can't be repeated by the node; connect again"
    )

    static func unknownHost(_ why: String) -> DatabaseError {
        DatabaseError(CR_UNKNOWN_HOST, "the database's host: \(why)")
    }
    static func unreachable(_ path: String, _ why: String) -> DatabaseError {
        DatabaseError(CR_CONNECTION_ERROR, "can't connect to the database's socket \(path): \(why)")
    }
    static func tlsFailed(_ why: String) -> DatabaseError {
        DatabaseError(CR_SSL_CONNECTION_ERROR, "TLS with the database failed: \(why)")
    }
    static func socketWatchFailed(_ why: String) -> DatabaseError { DatabaseError(CR_SOCKET_CREATE_ERROR, why) }

    /// Whether the connection was lost, so that the outcome of a statement in flight is unknown.
    package var lostConnection: Bool {
        number == UInt32(CR_SERVER_GONE_ERROR) || number == UInt32(CR_SERVER_LOST)
            || number == UInt32(CR_SERVER_LOST_EXTENDED) || number == UInt32(CR_MALFORMED_PACKET)
            || number == 1927 || number == 1053
    }

    /// Whether the account is valid but has reached its own connection limit (ER_TOO_MANY_USER_CONNECTIONS,
    /// ER_USER_LIMIT_REACHED).
    package var isAccountLimit: Bool { number == 1203 || number == 1226 }
    /// Whether the account has as many connections as it may have at a time.
    var isConnectionLimit: Bool { isAccountLimit && messageText.contains("max_user_connections") }

    /// Whether the server, not the account, is the cause: the server is unreachable, has too many connections (1040) or
    /// is shutting down (1053).
    ///
    /// TLS errors are excluded because a failure for one account says nothing about the others.
    var isUnreachable: Bool {
        (2000..<3000).contains(number) && number != CR_SSL_CONNECTION_ERROR || number == 1040 || number == 1053
            || wasKilled
    }

    /// ER_QUERY_INTERRUPTED or ER_CONNECTION_KILLED from the server, which says nothing about the account or its
    /// password.
    private var wasKilled: Bool { number == 1317 || number == 1927 && message != Self.cannotRepeatLogin.message }

    package var messageText: String { String(decoding: message, as: UTF8.self) }
    package var description: String { "\(number) (\(sqlState)) \(messageText)" }
}

extension DatabaseError {
    /// MariaDB's ER_CRASHED_ON_USAGE.
    package static let crashedTableCode: UInt32 = 1194

    /// The errors of the server and its engines for a table whose files are missing, marked as crashed, or corrupt.
    private static let tableDamageCodes: Set<UInt32> = [
        29, 126, 127, 130, 134, 144, 145, 175, 176, 180, 1016, 1017, 1024, 1030, 1033, 1034, 1035, crashedTableCode,
        1195, 1712, 1812, 1877, 1932,
    ]

    package var isTableDamage: Bool { Self.tableDamageCodes.contains(number) }

    /// ER_DBACCESS_DENIED_ERROR, ER_TABLEACCESS_DENIED_ERROR or ER_COLUMNACCESS_DENIED_ERROR.
    package var isAccessDenied: Bool { [1044, 1142, 1143].contains(number) }
}
