import ByteCoding
import CMariaDB
import ClusterModel
import LocalDatabase

/// A blocking connection to a database server. One thread uses it at a time.
package final class BlockingConnection: @unchecked Sendable {
    package typealias Row = [[UInt8]?]

    package enum Endpoint: Sendable {
        case socket(String)
        case tcp(host: String, port: UInt16)
    }

    /// Lost connections, a server that shuts down or is full, killed statements, lock timeouts, and tables that DDL has
    /// changed meanwhile.
    private static let transientNumbers: Set<UInt32> = [
        2002, 2003, 2005, 2006, 2013, 2026, 1040, 1053, 1158, 1160, 1205, 1213, 1317, 1412, 1927,
    ]
    package static let tlsErrorNumber: UInt32 = 2026
    private static let missingTableNumber: UInt32 = 1146

    private let handle: UnsafeMutablePointer<MYSQL>
    /// The server's name in error messages.
    private let name: String

    /// - Parameters:
    ///   - timeoutSeconds: the longest silence of the server.
    ///   - trustedCAs: a PEM file. With it, the server's certificate and its host name are verified.
    package init(
        _ endpoint: Endpoint,
        name: String,
        user: String,
        password: String,
        timeoutSeconds: UInt32,
        usesTLS: Bool,
        trustedCAs: String? = nil,
        characterSet: String = "utf8mb4"
    )
        throws(OperationFailure)
    {
        guard let handle = mysql_init(nil) else { throw OperationFailure("there is no memory for a connection") }
        self.handle = handle
        self.name = name
        ddb_option_uint(handle, MYSQL_OPT_CONNECT_TIMEOUT, 10)
        for option in [MYSQL_OPT_READ_TIMEOUT, MYSQL_OPT_WRITE_TIMEOUT] {
            ddb_option_uint(handle, option, timeoutSeconds)
        }
        // A server could otherwise request any file that the node can read.
        ddb_option_uint(handle, MYSQL_OPT_LOCAL_INFILE, 0)
        ddb_option_string(handle, MYSQL_SET_CHARSET_NAME, characterSet)
        ddb_option_flag(handle, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, trustedCAs == nil ? 0 : 1)
        if let trustedCAs { ddb_option_string(handle, MYSQL_OPT_SSL_CA, trustedCAs) }
        ddb_option_flag(handle, MYSQL_OPT_SSL_ENFORCE, usesTLS ? 1 : 0)
        let connected: UnsafeMutablePointer<MYSQL>?
        switch endpoint {
        case .socket(let path): connected = mysql_real_connect(handle, nil, user, password, nil, 0, path, 0)
        case .tcp(let host, let port):
            ddb_option_uint(handle, MYSQL_OPT_PROTOCOL, MYSQL_PROTOCOL_TCP.rawValue)
            connected = mysql_real_connect(handle, host, user, password, nil, UInt32(port), nil, 0)
        }
        if connected == nil { throw lastError }
    }

    /// Opens a local session that stores exactly the values that it is given, whatever the server's defaults are.
    package static func forLoading(socket: String, name: String, user: String, password: String)
        throws(OperationFailure) -> BlockingConnection
    {
        let connection = try BlockingConnection(
            .socket(socket),
            name: name,
            user: user,
            password: password,
            timeoutSeconds: 7 * 86_400,
            usesTLS: false
        )
        try connection.run(
            DatabaseServer.administratorSetupSQL,
            """
            SET SESSION sql_mode='NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,NO_ENGINE_SUBSTITUTION', \
            time_zone='+00:00', foreign_key_checks=0, check_constraint_checks=0, unique_checks=1, \
            innodb_strict_mode=0, binlog_annotate_row_events=0, explicit_defaults_for_timestamp=1, \
            sql_quote_show_create=1, lock_wait_timeout=86400
            """,
            "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ"
        )
        return connection
    }

    deinit { mysql_close(handle) }

    package static func isMissingTLS(_ error: OperationFailure) -> Bool {
        error.number == tlsErrorNumber && error.description.contains("not support")
    }

    package var version: String { String(cString: mysql_get_server_info(handle)) }
    package var isMariaDB: Bool { version.contains("MariaDB") }
    /// For example, 101119 for 10.11.19.
    package var versionNumber: Int { Int(mysql_get_server_version(handle)) }
    /// MariaDB 11.5 has moved the end of a current row's period from 2038 to 2106.
    package var hasLateEndOfTime: Bool { isMariaDB && versionNumber >= 110_500 }
    package var isEncrypted: Bool { mysql_get_ssl_cipher(handle) != nil }

    private var lastError: OperationFailure {
        var error = OperationFailure("\(name): \(String(cString: mysql_error(handle))) (error \(mysql_errno(handle)))")
        error.number = mysql_errno(handle)
        error.isTransient = Self.transientNumbers.contains(mysql_errno(handle))
        return error
    }

    private func send(_ sql: [UInt8]) throws(OperationFailure) {
        let status = sql.withUnsafeBytes {
            mysql_real_query(handle, $0.baseAddress?.assumingMemoryBound(to: CChar.self), UInt($0.count))
        }
        if status != 0 { throw lastError }
    }

    package func run(_ statements: String...) throws(OperationFailure) {
        for sql in statements { try run(bytes: Array(sql.utf8)) }
    }

    package func run(bytes: [UInt8]) throws(OperationFailure) {
        try send(bytes)
        try discardResult()
    }

    /// A query can fail after its first rows.
    private func discardResult() throws(OperationFailure) {
        mysql_free_result(mysql_store_result(handle))
        if mysql_errno(handle) != 0 { throw lastError }
    }

    /// Runs several statements that are separated by semicolons, up to the first that fails.
    package func runScript(_ sql: [UInt8]) throws(OperationFailure) {
        guard mysql_set_server_option(handle, MYSQL_OPTION_MULTI_STATEMENTS_ON) == 0 else { throw lastError }
        defer { mysql_set_server_option(handle, MYSQL_OPTION_MULTI_STATEMENTS_OFF) }
        try run(bytes: sql)
        while mysql_more_results(handle) != 0 {
            guard mysql_next_result(handle) == 0 else { throw lastError }
            try discardResult()
        }
    }

    /// Streams a result. A value is nil for NULL, and is valid only during the call. After an error, the connection is
    /// unusable.
    package func forEachRow(_ sql: String, _ body: ([UnsafeRawBufferPointer?]) throws(OperationFailure) -> Void)
        throws(OperationFailure)
    {
        try send(Array(sql.utf8))
        guard let result = mysql_use_result(handle) else { return }
        defer { mysql_free_result(result) }
        var values = [UnsafeRawBufferPointer?](repeating: nil, count: Int(mysql_num_fields(result)))
        while let row = mysql_fetch_row(result), let lengths = mysql_fetch_lengths(result) {
            for index in values.indices {
                values[index] = row[index].map { UnsafeRawBufferPointer(start: $0, count: Int(lengths[index])) }
            }
            do throws(OperationFailure) { try body(values) } catch {
                // Freeing the result would otherwise read all of its remaining rows.
                mariadb_cancel(handle)
                throw error
            }
        }
        if mysql_errno(handle) != 0 { throw lastError }
        // The status of a compound statement follows its rows.
        while mysql_more_results(handle) != 0 { guard mysql_next_result(handle) <= 0 else { throw lastError } }
    }

    /// Returns the values as the server sent them. Nil stands for NULL.
    package func rows(_ sql: String) throws(OperationFailure) -> [Row] {
        var rows: [Row] = []
        try forEachRow(sql) { values in rows.append(values.map { $0.map(Array.init) }) }
        return rows
    }

    // MARK: Text

    /// Decodes the values as UTF-8, and NULL as an empty string. That suits names and numbers, but can alter users'
    /// data and DDL.
    package func textRows(_ sql: String) throws(OperationFailure) -> [[String]] {
        try rows(sql).map { row in row.map { String(decoding: $0 ?? [], as: UTF8.self) } }
    }

    /// Reads from one of the node's tables, which exists only once it has been needed.
    package func textRowsIfPresent(_ sql: String) throws(OperationFailure) -> [[String]] {
        do throws(OperationFailure) { return try textRows(sql) } catch {
            guard error.number == Self.missingTableNumber else { throw error }
            return []
        }
    }

    package func textColumn(_ sql: String) throws(OperationFailure) -> [String] {
        try textRows(sql).compactMap(\.first)
    }
    package func textValue(_ sql: String) throws(OperationFailure) -> String { try textColumn(sql).first ?? "" }

    /// Reads the first two columns as names and values.
    package func textDictionary(_ sql: String) throws(OperationFailure) -> [String: String] {
        (try textRows(sql) as [[String?]]).valuesByName
    }

    package func variables() throws(OperationFailure) -> [String: String] {
        try textDictionary("SHOW GLOBAL VARIABLES")
    }

    /// Lets the server convert text to UTF-8. Text in a character set that it does not know stays as it is.
    package func transcoded(_ text: [UInt8], collationID: UInt16) throws(OperationFailure) -> [UInt8] {
        let charset: String = try textValue(
            """
            SELECT CHARACTER_SET_NAME FROM information_schema.COLLATION_CHARACTER_SET_APPLICABILITY WHERE ID = \
            \(collationID)
            """
        )
        guard !charset.isEmpty, !charset.hasPrefix("utf8"), charset != "binary" else { return text }
        let source: String = "CONVERT(x'\(Hex.encode(text))' USING \(Quoting.identifier(charset)))"
        return try rows("SELECT CAST(CONVERT(\(source) USING utf8mb4) AS BINARY)").first?.first.flatMap(\.self) ?? text
    }

    // MARK: The binlog

    /// Source: https://mariadb.com/kb/en/com_binlog_dump/
    package func requestBinlog(file: String, offset: UInt32, serverID: UInt32) throws(OperationFailure) {
        func bytes(_ number: UInt32) -> [UInt8] { withUnsafeBytes(of: number.littleEndian, Array.init) }
        let request = (bytes(offset) + [0, 0] + bytes(serverID) + file.utf8).map { CChar(bitPattern: $0) }
        guard handle.pointee.methods.pointee.db_command(handle, COM_BINLOG_DUMP, request, request.count, 1, nil) == 0
        else { throw lastError }
    }

    package func nextEvent() throws(OperationFailure) -> [UInt8] {
        let count = mysql_net_read_packet(handle)
        guard count != UInt(UInt32.max), count != .max, count > 0, let packet = handle.pointee.net.read_pos else {
            throw lastError
        }
        guard packet[0] == 0 else { throw .transient("\(name) has ended the binlog stream") }
        return Array(UnsafeBufferPointer(start: packet + 1, count: Int(count) - 1))
    }
}
