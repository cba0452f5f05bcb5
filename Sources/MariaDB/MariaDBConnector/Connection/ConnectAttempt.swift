import ClusterModel
package import EventLoop
import SystemIO

extension MariaDBConnection {
    /// Connects, logs in and runs the target's setup. `done` is called once, possibly before this returns, and must
    /// retain the connection.
    @discardableResult
    package static func open(
        _ loop: EventLoop,
        _ target: DatabaseTarget,
        relay: (any LoginRelay)? = nil,
        done: @escaping (Result<MariaDBConnection, DatabaseError>) -> Void
    ) -> ConnectAttempt {
        let opening = ConnectAttempt(loop, target, relay, done)
        opening.start()
        return opening
    }

    /// Opens a connection for a weakly held owner. If the owner is gone by then, the connection is closed and `done` is
    /// not called.
    @discardableResult
    package static func open<Owner: AnyObject>(
        _ loop: EventLoop,
        _ target: DatabaseTarget,
        for owner: Owner,
        done: @escaping (Owner, Result<MariaDBConnection, DatabaseError>) -> Void
    ) -> ConnectAttempt {
        open(loop, target) { [weak owner] result in
            if let owner { return done(owner, result) }
            if case .success(let connection) = result { connection.close() }
        }
    }

    /// Transfers the channel to another handler, such as a binlog reader. This connection can run no statements
    /// afterwards.
    func handOver(to handler: any ChannelHandler) -> Channel {
        precondition(isIdle, "a connection is handed over between statements")
        channel.replaceHandler(to: handler)
        return channel
    }
}

/// A connection attempt: resolves the host name, tries each address, logs in and runs the setup, all within the
/// target's connect timeout.
package final class ConnectAttempt {
    private let loop: EventLoop
    private let target: DatabaseTarget
    /// Nil once the attempt has ended.
    private var done: ((Result<MariaDBConnection, DatabaseError>) -> Void)?
    private var timer: TimerID?
    private var login: Login?
    private let relay: (any LoginRelay)?
    private var packetLogin: PacketLogin?
    private var connection: MariaDBConnection?

    fileprivate init(
        _ loop: EventLoop,
        _ target: DatabaseTarget,
        _ relay: (any LoginRelay)?,
        _ done: @escaping (Result<MariaDBConnection, DatabaseError>) -> Void
    ) {
        self.relay = relay
        self.loop = loop
        self.target = target
        self.done = done
    }

    fileprivate func start() {
        // The timer and the callbacks retain this object.
        timer = loop.after(milliseconds: target.connectTimeoutMs) { self.timedOut() }
        if relay != nil || target.account.passwordHash != nil { return startPacketLogin() }
        switch target.endpoint {
        case .socket: logIn([target.endpoint])
        case .tcp(let host, let port):
            HostAddresses.shared.resolve(host, .current, on: loop) { result in
                guard self.done != nil else { return }
                switch result {
                case .success(let addresses): self.logIn(addresses.map { .tcp(host: $0, port: port) }[...])
                case .failure(let error): self.finish(.failure(.unknownHost(error.description)))
                }
            }
        }
    }

    private func logIn(_ endpoints: ArraySlice<DatabaseEndpoint>) {
        guard let endpoint = endpoints.first else { return finish(.failure(.unknownHost("it has no address"))) }
        var target = target
        target.endpoint = endpoint
        login = Login(loop, target) { result in
            self.login = nil
            switch result {
            case .failure(let error):
                // Try the next address only if this one was unreachable, not if the server refused the login.
                if error.number == DatabaseError.cannotConnectCode, endpoints.count > 1 {
                    return self.logIn(endpoints.dropFirst())
                }
                self.finish(.failure(error))
            case .success(let login): self.makeConnection(login)
            }
        }
        guard let login else { return finish(.failure(.outOfMemory)) }
        login.start()
    }

    private func startPacketLogin() {
        let login = PacketLogin(loop, target, relay) { result in
            switch result {
            case .failure(let error): self.finish(.failure(error))
            case .success(let login): self.makeConnection(login)
            }
        }
        packetLogin = login
        login.start()
    }

    private func makeConnection(_ login: AuthenticatedSocket) {
        do throws(SystemError) {
            let connection = try MariaDBConnection(loop, target, login)
            connection.login.relayedExchange = relay == nil ? nil : packetLogin?.relayedExchange
            packetLogin = nil
            self.connection = connection
            if target.keepsAccountLimits {
                connection.query("SELECT CURRENT_USER(), CURRENT_ROLE() LIMIT 1") { [weak connection] in
                    if let connection, let fields = (try? $0.get())?.rows.first {
                        var row: RowReader = RowReader(fields)
                        connection.login.currentUser = row.optionalText()
                        connection.login.role = row.optionalText()
                    }
                }
                // The setup of a reused connection would count toward an hourly limit.
                connection.query("SHOW CREATE USER") { [weak connection] in
                    if (try? $0.get())?.firstField?.contains(#/\sMAX_[A-Z]+_PER_HOUR \d+[^']*$/#) == true {
                        connection?.isReusable = false
                    }
                }
                // Without such a limit there is no row, so FOUND_ROWS() stays 0.
                connection.query(
                    """
                    SELECT @@max_statement_time FROM DUAL WHERE @@max_statement_time <> @@GLOBAL.max_statement_time \
                    LIMIT 1
                    """
                ) {
                    [weak connection] in
                    connection?.login.statementSecondsMax = (try? $0.get())?.firstField.flatMap(Double.init)
                }
            }
            runSetupStatements(connection, target.allSetupStatements)
        } catch {
            finish(.failure(.socketWatchFailed(error.description)))
        }
    }

    /// Pipelines the statements and reports the first failure.
    private func runSetupStatements(_ connection: MariaDBConnection, _ statements: [String]) {
        guard let last = statements.indices.last else { return finish(.success(connection)) }
        for (index, statement) in statements.enumerated() {
            connection.query(statement) { result in
                switch result {
                case .failure(let error): self.finish(.failure(error))
                case .success: if index == last { self.finish(.success(connection)) }
                }
            }
        }
    }

    private func timedOut() {
        login?.cancel()
        packetLogin?.cancel()
        finish(.failure(relay == nil ? .connectTimedOut : .clientGone))
    }

    /// Aborts the attempt and closes everything that it opened. `done` is not called.
    package func cancel() {
        guard done != nil else { return }
        done = nil
        loop.cancel(timer)
        login?.cancel()
        login = nil
        packetLogin?.cancel()
        packetLogin = nil
        connection?.close()
        connection = nil
    }

    private func finish(_ result: Result<MariaDBConnection, DatabaseError>) {
        loop.cancel(timer)
        login = nil
        let done = self.done
        let connection = self.connection
        self.done = nil
        self.connection = nil
        if case .failure = result { connection?.close() }
        done?(result)
    }
}
