import ClusterModel
import EventLoop
package import MariaDBConnector
import MySQLProtocol
import NodeConfig
package import NodeCore

/// Authenticates the clients of one event loop against the database's accounts, and caches recent logins.
package final class Authenticator {
    /// A client must log in within this time. Sending data does not extend it.
    package static let loginTimeoutMs = 10_000
    /// A name has at most 128 characters.
    private static let userNameBytesMax: Int = 512

    let node: NodeView
    let clientSlots: ClientSlots
    let loginService: any LoginService
    let pool: ConnectionPool
    private let lookupConnection: ControlConnection
    private let privilegeGeneration: PrivilegeGeneration
    private let relayedLogins: RelayedLogins
    private var accountCache = AccountCache()
    private var recentLogins = LoginCache()

    /// - Parameter lookups: a connection of the node's administrator account.
    package init(
        _ node: NodeView,
        _ slots: ClientSlots,
        _ logins: any LoginService,
        pool: ConnectionPool,
        lookups: ControlConnection,
        rights: PrivilegeGeneration
    ) {
        self.node = node
        self.clientSlots = slots
        self.loginService = logins
        self.pool = pool
        self.lookupConnection = lookups
        self.privilegeGeneration = rights
        relayedLogins = RelayedLogins(node.loop)
    }

    /// Runs a short statement with a fresh login of the account, outside the client pool.
    package func query(
        _ sql: String,
        as account: DatabaseAccount?,
        done: @escaping (Result<DatabaseError?, PoolError>) -> Void
    ) {
        node.callOnNodeLoop({ [loginService] in loginService.query(sql, as: account, done: $0) }, done: done)
    }

    /// Calls `done` once the latest change of an account has reached its sessions.
    package func checkPrivileges(done: @escaping () -> Void) {
        node.callOnNodeLoop { [loginService] (reply: @escaping NodeView.Reply<Bool>) in
            loginService.checkPrivileges { reply(true) }
        } done: { _ in
            done()
        }
    }

    /// Returns the account with its password hash, if the database accepted the same login a moment ago.
    func cachedLogin(_ account: DatabaseAccount, _ response: NativePasswordResponse?, _ agreement: NegotiatedTLS?)
        -> DatabaseAccount?
    {
        let age = privilegeGeneration.value
        guard node.facts.notReadyError == nil, let entries = accountCache.cachedEntries(account.user, age: age),
            let response
        else { return nil }
        guard let hash = response.passwordHash(by: entries.passwordHashes) else {
            // Recording the failure sends later logins through the rate limiter. Otherwise the cache would allow
            // unlimited password guesses.
            clientSlots.recordWrongPassword()
            return nil
        }
        var account = account.with(passwordHash: hash)
        account.clientHost = account.clientHost ?? entries.loopbackAddress
        if entries.requiresTLS { account.negotiatedTLS = agreement }
        return recentLogins.contains(account, age: age, nowMs: EventLoop.nowMs()) ? account : nil
    }

    /// Adds the password hash to the account if the client's response is right, and the TLS parameters if the account
    /// requires TLS. Without the hash, the database must challenge the client itself.
    func completeCredentials(
        _ account: DatabaseAccount,
        _ response: NativePasswordResponse?,
        _ agreement: NegotiatedTLS?,
        done: @escaping (DatabaseAccount) -> Void
    ) {
        let response = response.flatMap { $0.answer.isEmpty ? nil : $0 }
        guard response != nil || agreement != nil || account.clientHost == nil else { return done(account) }
        func completed(by entries: AccountEntries) -> DatabaseAccount {
            var account = account
            account.clientHost = account.clientHost ?? entries.loopbackAddress
            if entries.requiresTLS { account.negotiatedTLS = agreement }
            return response?.passwordHash(by: entries.passwordHashes).map(account.with(passwordHash:)) ?? account
        }
        if let known = accountCache.cachedEntries(account.user, age: privilegeGeneration.value).map(completed),
            known.passwordHash != nil
        {
            return done(known)
        }
        findEntries(of: account.user) { done($0.map(completed) ?? account) }
    }

    /// Calls `done` with nil if the database does not answer.
    func findEntries(of user: String, done: @escaping (AccountEntries?) -> Void) {
        let age = privilegeGeneration.value
        lookupConnection.query(
            "SELECT Priv, Host FROM mysql.global_priv WHERE User=\(SQLText.hexLiteral(Array(user.utf8)))"
        ) { [self] result in
            guard case .success(let found) = result else { return done(nil) }
            let accounts: [(privileges: String, host: String)] = found.rows.decode {
                (privileges: $0.text(), host: $0.text())
            }
            let entries: AccountEntries = AccountEntries(accounts.map(\.privileges), hosts: accounts.map(\.host))
            accountCache.store(entries, of: user, age: age)
            done(entries)
        }
    }

    /// Converts a user name to UTF-8, as the database would at a login. Calls `done` with nil if the database does not
    /// answer.
    func transcode(_ user: [UInt8], from charset: String, done: @escaping (String?) -> Void) {
        let bytes: String = SQLText.hexLiteral(Array(user.prefix(Self.userNameBytesMax)), in: "binary")
        // At a login, the server takes each byte of a binary name for a character.
        lookupConnection.query(
            "SELECT CONVERT(CONVERT(\(bytes) USING \(charset == "binary" ? "latin1" : charset)) USING utf8mb4)"
        ) { result in
            done(try? result.get().firstField ?? String(decoding: user, as: UTF8.self))
        }
    }

    /// Logs in to the database. Without a password hash, the database's challenges are relayed to the client.
    ///
    /// - Parameter evict: must disconnect the client. It is called if the client waits too long for its turn, or keeps
    ///   other logins waiting.
    func logInToDatabase(
        _ account: DatabaseAccount,
        _ relay: any LoginRelay,
        evict: @escaping (_ hasBegun: Bool) -> Void,
        done: @escaping (Result<VerifiedLogin, PoolError>) -> Void
    ) {
        let age = privilegeGeneration.value
        let finish: (Result<VerifiedLogin, PoolError>) -> Void = { [self] result in
            if case .success(let login) = result {
                recentLogins.store(login, of: account, age: age, nowMs: EventLoop.nowMs())
            }
            done(result)
        }
        guard account.passwordHash == nil else { return pool.logIn(account, nil, done: finish) }
        let runningMax = node.facts.settings.pool.connectionsMax / RelayedLogins.poolSizeDivisor / clientSlots.loopCount
        let end: (Result<VerifiedLogin, PoolError>) -> Void = { [self] result in
            relayedLogins.releaseSlot(relay)
            finish(result)
        }
        let begin = { [self] in
            // An anonymous account matches every user.
            let sql: String =
                """
                SELECT 1 FROM mysql.global_priv WHERE User IN ('', \(SQLText.hexLiteral(Array(account.user.utf8)))) \
                LIMIT 1
                """
            lookupConnection.query(sql) { [pool] result in
                guard (try? result.get())?.rows.isEmpty == true else { return pool.logIn(account, relay, done: end) }
                UnknownUserLogin.run(account, relay, pool, done: end)
            }
        }
        relayedLogins.enqueue(relay, slotsMax: runningMax, begin: begin, evict: evict)
    }

    /// Converts a pool error for the client. If the node is not ready, the error gives that reason, because the
    /// database itself may be up.
    func loginError(_ error: PoolError) -> ReplyError {
        guard case .databaseDown = error, let reason = node.facts.notReadyError else { return error.reply }
        return ReplyError(.databaseDown, "no client can log in now: \(reason.messageText)")
    }
}
