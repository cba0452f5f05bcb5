import CMariaDB
import ClusterHarness
import Glibc
import Testing

/// What a driver was told.
struct DriverError: Error, Equatable, CustomStringConvertible {
    let number: UInt32
    let state: String
    let text: String
    var description: String { "\(number) (\(state)) \(text)" }
}

/// A client that speaks MariaDB's own protocol, by libmariadb: what applications' drivers do, a node must serve.
final class Driver {
    private let mysql: UnsafeMutablePointer<MYSQL>

    static let foundRows = UInt(CLIENT_FOUND_ROWS)
    static let ignoresSpace = UInt(CLIENT_IGNORE_SPACE)
    static let compression = UInt(CLIENT_COMPRESS)
    static let multiStatements = UInt(CLIENT_MULTI_STATEMENTS)

    /// What a client shows, by its files.
    struct Certificate {
        let certificate: String
        let key: String
    }

    enum Encryption {
        case none
        case encrypted(Certificate?)
    }

    /// By the node's socket for drivers.
    convenience init(
        _ node: NodeProcess,
        user: String = "app",
        password: String = "",
        database: String? = nil,
        flags: UInt = 0,
        _ encryption: Encryption = .none
    ) throws(DriverError) {
        try self.init(
            socket: node.driverSocket,
            user: user,
            password: password,
            database: database,
            flags: flags,
            encryption
        )
    }

    init(
        socket: String?,
        port: UInt16 = 0,
        user: String = "app",
        password: String = "",
        database: String? = nil,
        flags: UInt = 0,
        charset: String = "utf8mb4",
        _ encryption: Encryption = .none
    ) throws(DriverError) {
        guard let mysql = mysql_init(nil) else { throw DriverError(number: 2008, state: "HY000", text: "no memory") }
        self.mysql = mysql
        _ = ddb_option_string(mysql, MYSQL_SET_CHARSET_NAME, charset)
        _ = ddb_option_uint(mysql, MYSQL_OPT_READ_TIMEOUT, 30)
        _ = ddb_option_uint(mysql, MYSQL_OPT_LOCAL_INFILE, 1)
        if case .encrypted(let own) = encryption {
            _ = ddb_option_flag(mysql, MYSQL_OPT_SSL_ENFORCE, 1)
            if let own {
                _ = ddb_option_string(mysql, MYSQL_OPT_SSL_CERT, own.certificate)
                _ = ddb_option_string(mysql, MYSQL_OPT_SSL_KEY, own.key)
            }
        }
        guard
            mysql_real_connect(
                mysql,
                socket == nil ? "127.0.0.1" : nil,
                user,
                password,
                database,
                UInt32(port),
                socket,
                flags | UInt(CLIENT_MULTI_RESULTS)
            ) != nil
        else {
            throw Self.error(of: mysql)
        }
    }

    deinit { mysql_close(mysql) }

    private static func error(of mysql: UnsafeMutablePointer<MYSQL>) -> DriverError {
        DriverError(
            number: mysql_errno(mysql),
            state: String(cString: mysql_sqlstate(mysql)),
            text: String(cString: mysql_error(mysql))
        )
    }

    var insertID: UInt64 { mysql_insert_id(mysql) }
    var affected: UInt64 { mysql_affected_rows(mysql) }
    var warnings: UInt32 { mysql_warning_count(mysql) }
    var threadID: UInt { mysql_thread_id(mysql) }
    /// Nil: nothing is encrypted.
    var cipher: String? { mysql_get_ssl_cipher(mysql).map { String(cString: $0) } }
    /// As the last reply says.
    var isInTransaction: Bool { mysql.pointee.server_status & UInt32(SERVER_STATUS_IN_TRANS) != 0 }

    var isAutocommit: Bool { mysql.pointee.server_status & UInt32(SERVER_STATUS_AUTOCOMMIT) != 0 }
    /// The collation that the greeting named.
    var serverCollation: UInt32 { mysql.pointee.server_language }

    func ping() throws(DriverError) { guard mysql_ping(mysql) == 0 else { throw Self.error(of: mysql) } }

    /// A string literal, escaped by the status flags as drivers do it.
    func literal(_ text: String) -> String {
        var escaped = [CChar](repeating: 0, count: 2 * text.utf8.count + 1)
        let count = mysql_real_escape_string(mysql, &escaped, text, UInt(text.utf8.count))
        return "'" + String(decoding: escaped.prefix(Int(count)).map { UInt8(bitPattern: $0) }, as: UTF8.self) + "'"
    }

    // MARK: Text

    /// The rows of all results, their fields between `|`; NULL is `-`.
    @discardableResult func run(_ sql: String) throws(DriverError) -> [String] {
        try send(sql)
        return try receive()
    }

    /// Sends a request, whose reply `receive` waits for.
    func send(_ sql: String) throws(DriverError) {
        guard mysql_send_query(mysql, sql, UInt(sql.utf8.count)) == 0 else { throw Self.error(of: mysql) }
    }

    func receive() throws(DriverError) -> [String] {
        guard mysql_read_query_result(mysql) == 0 else { throw Self.error(of: mysql) }
        var rows: [String] = []
        while true {
            if let result = mysql_store_result(mysql) {
                defer { mysql_free_result(result) }
                let count = Int(mysql_num_fields(result))
                while let row = mysql_fetch_row(result) {
                    rows.append((0..<count).map { row[$0].map { String(cString: $0) } ?? "-" }.joined(separator: "|"))
                }
            } else if mysql_errno(mysql) != 0 {
                throw Self.error(of: mysql)
            }
            // Asked for the next where there is none, the library forgets how many rows were changed.
            guard mysql_more_results(mysql) != 0 else { return rows }
            guard mysql_next_result(mysql) == 0 else { throw Self.error(of: mysql) }
        }
    }

    /// Describes each result of a request: its rows or its counts, and the error that ends it.
    func results(of sql: String) -> [String] {
        var results: [String] = []
        var status = mysql_real_query(mysql, sql, UInt(sql.utf8.count))
        while status == 0 {
            if let result = mysql_store_result(mysql) {
                defer { mysql_free_result(result) }
                var rows: [String] = []
                while let row = mysql_fetch_row(result) {
                    rows.append(
                        (0..<Int(mysql_num_fields(result))).map { row[$0].map { String(cString: $0) } ?? "-" }.joined(
                            separator: "|"
                        )
                    )
                }
                results.append(rows.joined(separator: ","))
            } else if mysql_errno(mysql) == 0 {
                results.append("ok \(affected) id \(insertID) warnings \(warnings)\(isInTransaction ? " open" : "")")
            }
            status = mysql_errno(mysql) != 0 ? 1 : mysql_more_results(mysql) == 0 ? -1 : mysql_next_result(mysql)
        }
        return status > 0 ? results + ["error \(mysql_errno(mysql))"] : results
    }

    /// Calls `onRow` with each row's first field as soon as it arrives, as a streaming driver does.
    func stream(_ sql: String, onRow: (String) throws -> Void) throws {
        guard mysql_real_query(mysql, sql, UInt(sql.utf8.count)) == 0, let result = mysql_use_result(mysql) else {
            throw Self.error(of: mysql)
        }
        defer { mysql_free_result(result) }
        while let row = mysql_fetch_row(result) { try onRow(row[0].map { String(cString: $0) } ?? "-") }
        guard mysql_errno(mysql) == 0 else { throw Self.error(of: mysql) }
    }

    /// Fails with that number; gives the message.
    @discardableResult func refused(_ number: UInt32, _ sql: String, at location: SourceLocation = #_sourceLocation)
        throws -> String
    {
        do throws(DriverError) {
            let rows = try run(sql)
            Issue.record("\(sql) gave \(rows)", sourceLocation: location)
            return ""
        } catch {
            #expect(error.number == number, "\(error)", sourceLocation: location)
            return error.text
        }
    }

    func changeUser(_ user: String, _ password: String, _ database: String?) throws(DriverError) {
        guard mysql_change_user(mysql, user, password, database) == 0 else { throw Self.error(of: mysql) }
    }

    /// What the last reply said of changes: names and values of variables, or the database.
    var toldVariables: [String] { told(SESSION_TRACK_SYSTEM_VARIABLES) }
    var toldDatabase: [String] { told(SESSION_TRACK_SCHEMA) }

    private func told(_ kind: enum_session_state_type) -> [String] {
        var told = [String]()
        var text = UnsafePointer<CChar>?.none
        var count = 0
        var isOver = mysql_session_track_get_first(mysql, kind, &text, &count) != 0
        while !isOver, let start = text {
            told.append(String(decoding: UnsafeRawBufferPointer(start: start, count: count), as: UTF8.self))
            isOver = mysql_session_track_get_next(mysql, kind, &text, &count) != 0
        }
        return told
    }

    func reset() throws(DriverError) { guard mysql_reset_connection(mysql) == 0 else { throw Self.error(of: mysql) } }
    func kill(_ thread: UInt) throws(DriverError) {
        guard mysql_kill(mysql, thread) == 0 else { throw Self.error(of: mysql) }
    }

    func columns(of table: String) throws(DriverError) -> [String] {
        guard let result = mysql_list_fields(mysql, table, nil) else { throw Self.error(of: mysql) }
        defer { mysql_free_result(result) }
        return (0..<mysql_num_fields(result)).compactMap {
            mysql_fetch_field_direct(result, $0).map { String(cString: $0.pointee.name) }
        }
    }

    // MARK: Prepared statements

    /// A statement that is prepared once and run with values of text, as often as is wanted.
    final class Statement {
        private let statement: UnsafeMutablePointer<MYSQL_STMT>
        private static let fieldBytes = 4096

        fileprivate init(_ mysql: UnsafeMutablePointer<MYSQL>, _ sql: String, fetching rows: UInt?) throws(DriverError)
        {
            guard let statement = mysql_stmt_init(mysql) else { throw Driver.error(of: mysql) }
            self.statement = statement
            if var rows {
                var cursor = UInt(CURSOR_TYPE_READ_ONLY.rawValue)
                mysql_stmt_attr_set(statement, STMT_ATTR_CURSOR_TYPE, &cursor)
                mysql_stmt_attr_set(statement, STMT_ATTR_PREFETCH_ROWS, &rows)
            }
            guard mysql_stmt_prepare(statement, sql, UInt(sql.utf8.count)) == 0 else { throw error }
        }

        deinit {
            mysql_stmt_close(statement)
            for text in bound { free(text) }
        }

        private var error: DriverError {
            DriverError(
                number: mysql_stmt_errno(statement),
                state: String(cString: mysql_stmt_sqlstate(statement)),
                text: String(cString: mysql_stmt_error(statement))
            )
        }

        var affected: UInt64 { mysql_stmt_affected_rows(statement) }

        /// `long`: the first value goes ahead of the others, in two parts.
        @discardableResult func run(_ values: [String?] = [], long: Bool = false) throws(DriverError) -> [String] {
            try bind(values, long: long)
            guard mysql_stmt_execute(statement) == 0 else { throw error }
            return try rows()
        }

        private func bind(_ values: [String?], long: Bool) throws(DriverError) {
            let texts = values.map { $0.flatMap { strdup($0) } }
            bound = texts
            var binds = texts.map { text in
                var bind = MYSQL_BIND()
                bind.buffer_type = text == nil ? MYSQL_TYPE_NULL : MYSQL_TYPE_STRING
                bind.buffer = UnsafeMutableRawPointer(text)
                bind.buffer_length = text.map { UInt(strlen($0)) } ?? 0
                return bind
            }
            guard binds.isEmpty || mysql_stmt_bind_param(statement, &binds) == 0 else { throw error }
            guard long, let first = values.first.flatMap({ $0 }) else { return }
            let half = first.utf8.count / 2
            for part in [first.utf8.prefix(half), first.utf8.dropFirst(half)] {
                let text = String(decoding: part, as: UTF8.self)
                guard mysql_stmt_send_long_data(statement, 0, text, UInt(text.utf8.count)) == 0 else { throw error }
            }
        }

        /// Read when the statement runs.
        private var bound: [UnsafeMutablePointer<CChar>?] = [] { didSet { for text in oldValue { free(text) } } }

        private func rows() throws(DriverError) -> [String] {
            let count = Int(mysql_stmt_field_count(statement))
            guard count > 0 else { return [] }
            let buffer = UnsafeMutableRawPointer.allocate(byteCount: count * Self.fieldBytes, alignment: 8)
            let lengths = UnsafeMutablePointer<UInt>.allocate(capacity: count)
            let nulls = UnsafeMutablePointer<my_bool>.allocate(capacity: count)
            defer {
                buffer.deallocate()
                lengths.deallocate()
                nulls.deallocate()
            }
            var binds = (0..<count).map { index in
                var bind = MYSQL_BIND()
                bind.buffer_type = MYSQL_TYPE_STRING
                bind.buffer = buffer + index * Self.fieldBytes
                bind.buffer_length = UInt(Self.fieldBytes)
                bind.length = lengths + index
                bind.is_null = nulls + index
                return bind
            }
            guard mysql_stmt_bind_result(statement, &binds) == 0 else { throw error }
            var rows: [String] = []
            while true {
                switch mysql_stmt_fetch(statement) {
                case 0, MYSQL_DATA_TRUNCATED:
                    let fields = (0..<count).map { index -> String in
                        guard nulls[index] == 0 else { return "-" }
                        let bytes = UnsafeRawBufferPointer(
                            start: buffer + index * Self.fieldBytes,
                            count: min(Int(lengths[index]), Self.fieldBytes)
                        )
                        return String(decoding: bytes, as: UTF8.self)
                    }
                    rows.append(fields.joined(separator: "|"))
                case MYSQL_NO_DATA: return rows
                default: throw error
                }
            }
        }
    }

    /// - Parameter rows: by a cursor, so many at a time.
    func prepare(_ sql: String, fetching rows: UInt? = nil) throws(DriverError) -> Statement {
        try Statement(mysql, sql, fetching: rows)
    }
}
