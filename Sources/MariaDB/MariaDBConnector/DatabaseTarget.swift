import CMariaDB
package import EventLoop

/// The account a connection logs in with.
package struct DatabaseAccount: Hashable, Sendable {
    package let user: String
    /// Empty where its hash is all that is known.
    package let password: String
    /// SHA-1 of the password: it logs in as well, where the account has `mysql_native_password`. Kept in memory alone.
    package var passwordHash: [UInt8]? { secret?.bytes }
    private var secret: WipedBytes?
    /// Where its client is, for accounts that may come from there alone; nil: on this machine.
    package var host: String?
    package internal(set) var options: LoginOptions
    /// The account may log in by TLS alone: what its client has agreed on with the node, and the server is to see. Nil for all others.
    package var agreement: TransportAgreement?

    package init(user: String, password: String, host: String? = nil, options: LoginOptions = LoginOptions()) {
        (self.user, self.password, self.host, self.options) = (user, password, host, options)
    }

    package init(user: String, passwordHash: [UInt8], host: String?, options: LoginOptions = LoginOptions()) {
        self.init(user: user, password: "", host: host, options: options)
        secret = WipedBytes(passwordHash)
    }

    /// The same, which logs in by that hash.
    package func with(passwordHash: [UInt8]) -> DatabaseAccount {
        var account = DatabaseAccount(user: user, passwordHash: passwordHash, host: host, options: options)
        account.agreement = agreement
        return account
    }

    package func with(_ options: LoginOptions) -> DatabaseAccount {
        var account = self
        account.options = options
        return account
    }

    /// Whose connections they are, however each of them began.
    var owner: DatabaseAccount { options.isUsual ? self : with(LoginOptions()) }
}

/// What a client may choose for its connection when it logs in, as it holds until the end.
package struct LoginOptions: Hashable, Sendable {
    /// A change tells how many rows it found, and not how many it changed (CLIENT_FOUND_ROWS).
    package var countsFoundRows = false
    /// It hands over the files that LOAD DATA LOCAL reads.
    package var sendsFiles = false
    /// Between a function's name and its bracket may be blanks (CLIENT_IGNORE_SPACE).
    package var ignoresSpace = false
    /// The collation that it begins with, which names the character set, too; nil: utf8mb4's usual one.
    package var collation: String?
    /// What it began with, where the server's sessions begin with another one by now.
    package var sqlMode: String?

    package init(countsFoundRows: Bool = false, sendsFiles: Bool = false, collation: String? = nil) {
        (self.countsFoundRows, self.sendsFiles, self.collation) = (countsFoundRows, sendsFiles, collation)
    }

    /// - Parameter collationNumber: as clients tell it in their login; an unknown one is left out, as servers do.
    package init(countsFoundRows: Bool, sendsFiles: Bool, collationNumber: UInt8) {
        let found = Int32(collationNumber) == Self.usualCollation ? nil : mariadb_get_charset_by_nr(UInt32(collationNumber))
        self.init(countsFoundRows: countsFoundRows, sendsFiles: sendsFiles, collation: found.map { String(cString: $0.pointee.name) })
    }

    /// utf8mb4_general_ci, which libmariadb logs in with.
    private static let usualCollation: Int32 = 45

    package var isUsual: Bool { !countsFoundRows && !sendsFiles && collation == nil && sqlMode == nil && !ignoresSpace }

    /// `latin1` of `latin1_swedish_ci`.
    package var charset: String? { collation.map { String($0.prefix { $0 != "_" }) } }

    var setup: [String] {
        let names = collation.map { "SET NAMES \(charset ?? "") COLLATE \($0)" }
        return [
            names, sqlMode.map { "SET SESSION sql_mode='\($0)'" }, ignoresSpace ? "SET SESSION sql_mode=CONCAT(@@sql_mode,',IGNORE_SPACE')" : nil,
        ].compactMap { $0 }
    }
}

/// Where a MariaDB server is reached.
package enum DatabaseEndpoint: Hashable, Sendable, CustomStringConvertible {
    case socket(String)
    case tcp(host: String, port: UInt16)

    package var description: String {
        switch self {
        case .socket(let path): "socket \(path)"
        case .tcp(let host, let port): "\(host):\(port)"
        }
    }
}

/// All it takes to open one connection.
package struct DatabaseTarget: Sendable {
    package var endpoint: DatabaseEndpoint
    package var account: DatabaseAccount
    /// Statements run once after the login; a failure of one fails the connection.
    package var setup: [String]
    /// Whether one request may carry several statements.
    package var multiStatements: Bool
    package var connectTimeoutMs: Int

    /// The server believes the node where clients are, and matches their accounts by that.
    package var takesProxyHeader = false

    /// For accounts that want their clients' connections encrypted; nil: the server can't be reached so.
    package var secure: (@Sendable (TransportAgreement) throws(TransportError) -> any Transport)?

    /// Tells the server where the client is, before anything else is said.
    ///
    /// Source: https://www.haproxy.org/download/2.8/doc/proxy-protocol.txt
    var proxyHeader: [UInt8]? {
        guard takesProxyHeader, let host = account.host else { return nil }
        let isIPv6 = host.contains(":")
        return Array("PROXY TCP\(isIPv6 ? 6 : 4) \(host) \(isIPv6 ? "::1" : "127.0.0.1") 1 3306\r\n".utf8)
    }

    /// What its account's options ask for, too.
    var wholeSetup: [String] { setup + account.options.setup }

    package init(
        endpoint: DatabaseEndpoint, account: DatabaseAccount, setup: [String] = [], multiStatements: Bool = false, connectTimeoutMs: Int = 10_000
    ) {
        self.endpoint = endpoint
        self.account = account
        self.setup = setup
        self.multiStatements = multiStatements
        self.connectTimeoutMs = connectTimeoutMs
    }
}
