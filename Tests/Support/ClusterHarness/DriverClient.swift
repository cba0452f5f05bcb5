import CMariaDB
import Glibc

/// One connection by MariaDB's own protocol and client library, as applications have it: changes are prepared once, and
/// run with values.
package final class DriverClient: Requester {
    /// The node may first wait for the old master, then ask the new one what became of a COMMIT.
    private static let replySecondsMax: UInt32 = 15
    /// From here on numbers are the library's own: the connection is of no use.
    private static let firstOwnError: UInt32 = 2000

    package struct Login: Sendable {
        let user: String
        let password: String?
        let usesTLS: Bool

        package init(user: String, password: String? = nil, usesTLS: Bool = true) {
            self.user = user
            self.password = password
            self.usesTLS = usesTLS
        }
    }

    private let mysql: UnsafeMutablePointer<MYSQL>
    private var prepared: [String: UnsafeMutablePointer<MYSQL_STMT>] = [:]

    /// - Parameter socket: the node's `mysql.socket`.
    package init(socket: String, _ login: Login) throws(NoReply) {
        guard let mysql = mysql_init(nil) else { throw NoReply(explanation: "no memory for a driver") }
        self.mysql = mysql
        for option in [MYSQL_OPT_READ_TIMEOUT, MYSQL_OPT_WRITE_TIMEOUT] {
            _ = ddb_option_uint(mysql, option, Self.replySecondsMax)
        }
        _ = ddb_option_flag(mysql, MYSQL_OPT_SSL_ENFORCE, login.usesTLS ? 1 : 0)
        // OpenSSL writes to the socket itself, whose node may have been killed.
        signal(SIGPIPE, SIG_IGN)
        guard mysql_real_connect(mysql, nil, login.user, login.password, nil, 0, socket, 0) != nil else {
            throw NoReply(explanation: "connect: \(String(cString: mysql_error(mysql)))")
        }
    }

    deinit {
        for statement in prepared.values { mysql_stmt_close(statement) }
        mysql_close(mysql)
    }

    package func run(_ request: String) throws(NoReply) -> Reply {
        let (sql, values) = Self.split(request)
        return values.isEmpty || ["SELECT", ".", "CREATE"].contains(where: request.hasPrefix)
            || request.contains("seq_")
            ? try query(request) : try execute(sql, values)
    }

    /// The text with `?` in the place of its numbers.
    private static func split(_ request: String) -> (String, [Int64]) {
        var sql = ""
        var values = [Int64]()
        var digits = ""
        for character in request + " " {
            if character.isASCII, character.isNumber {
                digits.append(character)
                continue
            }
            if let value = Int64(digits) {
                values.append(value)
                sql += "?"
            }
            digits = ""
            sql.append(character)
        }
        return (sql, values)
    }

    private func query(_ sql: String) throws(NoReply) -> Reply {
        guard mysql_real_query(mysql, sql, UInt(sql.utf8.count)) == 0 else {
            return try failed(mysql_errno(mysql), mysql_error(mysql))
        }
        guard let result = mysql_store_result(mysql) else {
            return mysql_errno(mysql) == 0 ? Reply() : try failed(mysql_errno(mysql), mysql_error(mysql))
        }
        defer { mysql_free_result(result) }
        var rows: [[String?]] = []
        while let row = mysql_fetch_row(result) {
            rows.append((0..<Int(mysql_num_fields(result))).map { row[$0].map { String(cString: $0) } })
        }
        return Reply(rows: rows)
    }

    private func execute(_ sql: String, _ values: [Int64]) throws(NoReply) -> Reply {
        var values = values
        guard let statement = try prepare(sql) else { return try failed(mysql_errno(mysql), mysql_error(mysql)) }
        let isDone = values.withUnsafeMutableBufferPointer { values in
            var binds = values.indices.map { index in
                var bind = MYSQL_BIND()
                bind.buffer_type = MYSQL_TYPE_LONGLONG
                bind.buffer = UnsafeMutableRawPointer(values.baseAddress.map { $0 + index })
                return bind
            }
            return mysql_stmt_bind_param(statement, &binds) == 0 && mysql_stmt_execute(statement) == 0
        }
        return isDone ? Reply() : try failed(mysql_stmt_errno(statement), mysql_stmt_error(statement))
    }

    /// Nil: the server refused it.
    private func prepare(_ sql: String) throws(NoReply) -> UnsafeMutablePointer<MYSQL_STMT>? {
        if let known = prepared[sql] { return known }
        guard let statement = mysql_stmt_init(mysql) else { throw NoReply(explanation: "no memory for a statement") }
        guard mysql_stmt_prepare(statement, sql, UInt(sql.utf8.count)) == 0 else {
            mysql_stmt_close(statement)
            return nil
        }
        prepared[sql] = statement
        return statement
    }

    private func failed(_ number: UInt32, _ message: UnsafePointer<CChar>) throws(NoReply) -> Reply {
        let message = String(cString: message)
        guard number < Self.firstOwnError else { throw NoReply(explanation: message) }
        return Reply(error: ("\(number)", message))
    }
}
