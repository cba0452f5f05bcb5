import CMariaDB
import ClusterModel
import EventLoop
import Glibc
import MySQLProtocol
import SystemIO

/// The result of a login: an authenticated socket and the server's handshake data.
struct AuthenticatedSocket: Sendable {
    /// The receiver must close this connection.
    let connection: Connection
    let connectionID: UInt
    let serverVersion: String
    let status: ServerStatus
}

/// Performs one login with libmariadb's non-blocking API, in order to use its authentication plugins.
/// The node then takes over the socket, because the rest of the protocol is faster without the library.
final class Login: DescriptorWatcher {
    private let loop: EventLoop
    private let mysql: UnsafeMutablePointer<MYSQL>
    private let connectStrings: ConnectStrings
    private let port: UInt16
    private let clientFlags: UInt
    private let endpoint: DatabaseEndpoint
    private let connectResult = UnsafeMutablePointer<UnsafeMutablePointer<MYSQL>?>.allocate(capacity: 1)
    private var done: ((Result<AuthenticatedSocket, DatabaseError>) -> Void)?
    private var descriptor: Int32 = -1
    private var socketWatch: WatchID?
    private var isSuspended = false

    /// `target` must name a socket or a numeric address. `done` is called once, possibly before `start()` returns,
    /// unless `cancel()` comes first.
    init?(
        _ loop: EventLoop,
        _ target: DatabaseTarget,
        done: @escaping (Result<AuthenticatedSocket, DatabaseError>) -> Void
    ) {
        guard let mysql = mysql_init(nil) else { return nil }
        self.loop = loop
        self.mysql = mysql
        self.done = done
        endpoint = target.endpoint
        switch target.endpoint {
        case .socket(let path):
            connectStrings = ConnectStrings(host: nil, target.account, socket: path)
            port = 0
        case .tcp(let host, let port):
            connectStrings = ConnectStrings(host: host, target.account, socket: nil)
            self.port = port
            _ = ddb_option_uint(mysql, MYSQL_OPT_PROTOCOL, UInt32(MYSQL_PROTOCOL_TCP.rawValue))
        }
        _ = ddb_option_nonblock(mysql)
        _ = ddb_option_string(mysql, MYSQL_SET_CHARSET_NAME, "utf8mb4")
        _ = ddb_option_uint(mysql, MYSQL_OPT_LOCAL_INFILE, target.account.options.allowsLocalInfile ? 1 : 0)
        _ = ddb_option_flag(mysql, MYSQL_OPT_RECONNECT, 0)
        _ = ddb_option_flag(mysql, MYSQL_OPT_SSL_VERIFY_SERVER_CERT, 0)
        clientFlags =
            UInt(CLIENT_MULTI_RESULTS) | (target.allowsMultiStatements ? UInt(CLIENT_MULTI_STATEMENTS) : 0)
            | (target.account.options.countsFoundRows ? UInt(CLIENT_FOUND_ROWS) : 0)
        // Set as an option because libmariadb ignores this capability in the caller's flags.
        mysql.pointee.options.client_flag |= StatementReply.deprecateEOFCapability
        if let header = target.proxyHeader {
            _ = header.withUnsafeBytes { ddb_option_proxy_header(mysql, $0.baseAddress, $0.count) }
        }
        connectResult.initialize(to: nil)
    }

    deinit {
        connectStrings.free()
        connectResult.deallocate()
    }

    func start() {
        if case .socket(let path) = endpoint, let problem = LocalSocket.reachabilityError(path) {
            mysql_close(mysql)
            return finish(.failure(problem))
        }
        handleConnectStatus(
            mysql_real_connect_start(
                connectResult,
                mysql,
                connectStrings.host,
                connectStrings.user,
                connectStrings.password,
                nil,
                UInt32(port),
                connectStrings.socket,
                clientFlags
            )
        )
    }

    func handleReadiness(_ ready: Readiness) {
        guard done != nil else { return }
        var happened: Int32 = 0
        if !ready.isDisjoint(with: [.readable, .error, .hangUp]) { happened |= Int32(MYSQL_WAIT_READ) }
        if !ready.isDisjoint(with: [.writable, .error, .hangUp]) { happened |= Int32(MYSQL_WAIT_WRITE) }
        // libmariadb can close the socket and open another one at any step.
        unwatch()
        handleConnectStatus(mysql_real_connect_cont(connectResult, mysql, happened))
    }

    private func handleConnectStatus(_ status: Int32) {
        isSuspended = status != 0
        guard isSuspended else { return handleConnectResult() }
        descriptor = mysql_get_socket(mysql)
        // If the socket cannot be watched, the login never continues, and the caller's timeout ends it.
        socketWatch = try? loop.watch(
            descriptor,
            for: status & Int32(MYSQL_WAIT_WRITE) != 0 ? [.readable, .writable] : [.readable],
            self
        )
    }

    private func unwatch() {
        if let socketWatch { loop.unwatch(socketWatch, descriptor) }
        socketWatch = nil
        descriptor = -1
    }

    private func handleConnectResult() {
        guard connectResult.pointee != nil else {
            let error = DatabaseError(mysql)
            mysql_close(mysql)
            return finish(.failure(error))
        }
        let login = takeOverSocket()
        mysql_close(mysql)
        finish(login)
    }

    private func finish(_ login: Result<AuthenticatedSocket, DatabaseError>) {
        let done = self.done
        self.done = nil
        done?(login)
    }

    /// Takes the socket from libmariadb and substitutes an unconnected one, so that the COM_QUIT from `mysql_close`
    /// does not end the session.
    private func takeOverSocket() -> Result<AuthenticatedSocket, DatabaseError> {
        guard mysql.pointee.server_capabilities & StatementReply.deprecateEOFCapability != 0 else {
            return .failure(.serverTooOld)
        }
        guard mysql_get_ssl_cipher(mysql) == nil else { return .failure(.tlsRequired) }
        let theirs = mysql_get_socket(mysql)
        let ours = fcntl(theirs, F_DUPFD_CLOEXEC, 3)
        let dead = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard ours >= 0, dead >= 0, dup2(dead, theirs) >= 0 else {
            let error = DatabaseError(
                number: UInt32(CR_SOCKET_CREATE_ERROR),
                state: "HY000",
                message: Array(SystemError("dup").description.utf8)
            )
            if ours >= 0 { close(ours) }
            if dead >= 0 { close(dead) }
            return .failure(error)
        }
        close(dead)
        return .success(
            AuthenticatedSocket(
                connection: Connection(ours),
                connectionID: mysql_thread_id(mysql),
                serverVersion: String(cString: mysql_get_server_info(mysql)),
                status: ServerStatus(rawValue: UInt16(truncatingIfNeeded: mysql.pointee.server_status))
            )
        )
    }

    /// Aborts the login without calling `done`.
    func cancel() {
        guard done != nil else { return }
        done = nil
        unwatch()
        // Unless the login is suspended, it has failed and libmariadb has no socket.
        let socket = isSuspended ? mysql_get_socket(mysql) : -1
        // libmariadb does not own, and so does not close, a socket that is still connecting.
        let isForgotten = mysql.pointee.net.pvio == nil
        // Prevent the COM_QUIT, which would interfere with the suspended call.
        shutdown(socket, Int32(SHUT_RDWR))
        mysql_close(mysql)
        if isForgotten, socket >= 0 { close(socket) }
    }
}

/// C strings that live as long as the login that uses them.
private struct ConnectStrings {
    let host, user, password, socket: UnsafeMutablePointer<CChar>?

    init(host: String?, _ account: DatabaseAccount, socket: String?) {
        self.host = host.flatMap { strdup($0) }
        user = strdup(account.user)
        password = strdup(account.password)
        self.socket = socket.flatMap { strdup($0) }
    }

    func free() { for string in [host, user, password, socket] { Glibc.free(string) } }
}
