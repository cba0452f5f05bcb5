import CMariaDB
package import EventLoop
package import MySQLProtocol

/// The account a connection logs in with.
package struct DatabaseAccount: Hashable, Sendable {
    /// The address under which a client on this machine logs in as root. `root@localhost` belongs to the database's
    /// socket, so such a client must match another account, such as `root@'%'`. No resolver names this address
    /// `localhost`.
    package static let localRootHost: String = "127.0.0.2"

    private struct Credentials: Equatable {
        let user: String
        var password: String
        var passwordHash: WipedBytes?
        var clientHost: String?
        var negotiatedTLS: NegotiatedTLS?
    }

    /// The pool copies, hashes and compares an account several times for each statement. The reference makes that
    /// cheap.
    private final class Shared: Sendable {
        let credentials: Credentials
        let hash: Int

        init(_ credentials: Credentials) {
            var hasher: Hasher = Hasher()
            hasher.combine(credentials.user)
            hasher.combine(credentials.clientHost)
            self.credentials = credentials
            hash = hasher.finalize()
        }
    }

    private var shared: Shared
    package internal(set) var options: LoginOptions

    private var credentials: Credentials {
        get { shared.credentials }
        set { if newValue != shared.credentials { shared = Shared(newValue) } }
    }

    package var user: String { shared.credentials.user }
    /// Empty if only the password's hash is known.
    package var password: String { shared.credentials.password }
    /// The SHA-1 of the password, which suffices to log in to a `mysql_native_password` account. Stored only in memory.
    package var passwordHash: [UInt8]? { shared.credentials.passwordHash?.bytes }

    /// The client's address, for accounts that are restricted by host. Nil for a client on this machine.
    package var clientHost: String? {
        get { shared.credentials.clientHost }
        set { credentials.clientHost = newValue }
    }

    /// The TLS parameters that the client negotiated with the node, which the node repeats to the server. Nil unless
    /// the account requires TLS.
    package var negotiatedTLS: NegotiatedTLS? {
        get { shared.credentials.negotiatedTLS }
        set { credentials.negotiatedTLS = newValue }
    }

    package init(user: String, password: String, host: String? = nil, options: LoginOptions = LoginOptions()) {
        shared = Shared(Credentials(user: user, password: password, clientHost: host))
        self.options = options
    }

    package init(user: String, passwordHash: [UInt8], host: String?, options: LoginOptions = LoginOptions()) {
        shared = Shared(Credentials(user: user, password: "", passwordHash: WipedBytes(passwordHash), clientHost: host))
        self.options = options
    }

    /// Returns a copy that logs in with the given hash.
    package func with(passwordHash: [UInt8]) -> DatabaseAccount {
        var account = self
        account.shared = Shared(
            Credentials(
                user: user,
                password: "",
                passwordHash: WipedBytes(passwordHash),
                clientHost: clientHost,
                negotiatedTLS: negotiatedTLS
            )
        )
        return account
    }

    package func with(_ options: LoginOptions) -> DatabaseAccount {
        var account = self
        account.options = options
        return account
    }

    /// The key under which the pool counts this account's connections.
    var withoutLoginOptions: DatabaseAccount { with(LoginOptions()) }

    package static func == (one: DatabaseAccount, other: DatabaseAccount) -> Bool {
        (one.shared === other.shared || one.shared.credentials == other.shared.credentials)
            && one.options == other.options
    }

    package func hash(into hasher: inout Hasher) { hasher.combine(shared.hash) }
}

/// The address of a MariaDB server.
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

/// The parameters needed to open a connection.
package struct DatabaseTarget: Sendable {
    package var endpoint: DatabaseEndpoint
    package var account: DatabaseAccount
    /// Statements that run once after login. If one fails, the connection attempt fails.
    package var setupStatements: [String]
    /// Whether one request may carry several statements.
    package var allowsMultiStatements: Bool
    package var connectTimeoutMs: Int

    /// If this is set, a `ControlConnection` replaces its session after each change.
    package var serverIdentity: ServerIdentity?

    /// Whether the server accepts a PROXY header from the node and matches accounts against the client address in it.
    package var acceptsProxyHeader = false

    /// Creates the TLS transport for accounts that require encryption. Nil if the server is not reachable over TLS.
    package var tlsTransportFactory: (@Sendable (NegotiatedTLS) throws(TransportError) -> any Transport)?

    /// The PROXY header with the client's address, sent before any other data.
    ///
    /// Source: https://www.haproxy.org/download/2.8/doc/proxy-protocol.txt
    var proxyHeader: [UInt8]? {
        guard acceptsProxyHeader, let host = account.clientHost else { return nil }
        let isIPv6 = host.contains(":")
        return Array("PROXY TCP\(isIPv6 ? 6 : 4) \(host) \(isIPv6 ? "::1" : "127.0.0.1") 1 3306\r\n".utf8)
    }

    /// Whether a connection keeps its account's `MAX_STATEMENT_TIME` through a reset.
    package var keepsAccountLimits: Bool = false

    /// `setupStatements`, followed by the statements that the account's login options require.
    var allSetupStatements: [String] { setupStatements + account.options.setupStatements }

    package init(
        endpoint: DatabaseEndpoint,
        account: DatabaseAccount,
        setup: [String] = [],
        multiStatements: Bool = false,
        connectTimeoutMs: Int = 10_000
    ) {
        self.endpoint = endpoint
        self.account = account
        self.setupStatements = setup
        self.allowsMultiStatements = multiStatements
        self.connectTimeoutMs = connectTimeoutMs
    }
}

extension LoginOptions {
    /// Returns the collation with this ID, if every supported series has it. libmariadb also lists those that only
    /// MySQL has.
    package static func builtInCollation(id: UInt16) -> String? {
        guard id <= 247, ![76, 100].contains(id) else { return nil }
        return mariadb_get_charset_by_nr(UInt32(id)).map { String(cString: $0.pointee.name) }
    }
}
