import ClusterModel
import Digests
import EventLoop
package import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging
import TLS
package import TextProtocol

/// Who a client is.
extension ClientSession {
    package var isAllowed: Bool { isAuthenticated || isOperator || service.settings.authentication == .none }

    var authRequired: ReplyError { ReplyError(.authRequired, "say who you are first: .auth <user> <password>") }

    func authenticate(_ user: [UInt8], _ password: [UInt8]) {
        let account = DatabaseAccount(
            user: String(decoding: user, as: UTF8.self), password: String(decoding: password, as: UTF8.self), host: remoteAddress)
        guard service.settings.authentication == .accounts else {
            return answer(ReplyError(.auth, "this node asks for no user and password (authentication is \"none\")"))
        }
        guard !isOverdue else { return turnOut(.noLogin) }
        forget()
        // An account without a password is proved by nothing.
        guard !password.isEmpty else { return refuseLogin(account.user) }
        let dueMs = EventLoop.nowMs() + service.settings.failover.clientWaitMs
        logIn(account, over: client?.agreement, waitingUntilMs: dueMs)
    }

    /// By TLS, where the account wants that and the client has it.
    private func logIn(_ account: DatabaseAccount, over agreement: TransportAgreement?, waitingUntilMs dueMs: Int) {
        guard let agreement else { return logIn(account, waitingUntilMs: dueMs) }
        isLoggingIn = true
        service.findEntries(of: account.user) { [weak self] entries in
            guard let self, self.isConnected else { return }
            let again = { [weak self] in self?.logIn(account, over: agreement, waitingUntilMs: dueMs) ?? () }
            guard let entries else {
                // The database is down, and does not say whether it does.
                if EventLoop.nowMs() < dueMs, !self.service.isStopping { return self.logInLater(again) }
                return self.logIn(account, waitingUntilMs: dueMs)
            }
            guard entries.wantsTLS else { return self.logIn(account, waitingUntilMs: dueMs, again: again) }
            var known = account.with(passwordHash: Digests.sha1(Array(account.password.utf8)))
            known.agreement = agreement
            self.logIn(known, waitingUntilMs: dueMs, again: again)
        }
    }

    private func logInLater(_ again: @escaping () -> Void) {
        isLoggingIn = true
        service.loop.after(milliseconds: Self.retryMs) { [weak self] in if self?.isConnected ?? false { again() } }
    }

    private static let retryMs = 50

    /// Whoever it was.
    func forget() {
        local.leaveLogin()
        forwarded?.reset()
        isAuthenticated = false
        forgetIDs()
        lost = nil
    }

    /// The database decides, by a login of this account's own. In a change of master it may be down for a moment: that is waited for, as by statements.
    private func logIn(_ account: DatabaseAccount, waitingUntilMs dueMs: Int, again: (() -> Void)? = nil) {
        let (number, host, hasFailed) = (number, host, hasGuessed)
        isLoggingIn = true
        service.ask {
            $0.logins.logIn(number, as: account, from: host, hasFailed: hasFailed, done: $1)
        } done: { [weak self] (result: Result<DatabaseError?, PoolError>) in
            guard let self else { return }
            self.isLoggingIn = false
            switch result {
            case .success:
                self.local.account = account
                self.isAuthenticated = true
                self.service.common.loggedIn(number)
                self.answer([.text("user", account.user)])
            case .failure(.databaseDown) where EventLoop.nowMs() < dueMs && self.service.node.wasReady && !self.service.isStopping:
                self.logInLater(again ?? { [weak self] in self?.logIn(account, waitingUntilMs: dueMs) })
            case .failure(.refused(let error)) where !error.isAccountsLimit: self.refuseLogin(account.user)
            case .failure(let error): self.answer(self.service.reply(toLoginBy: error))
            }
        }
    }

    private func refuseLogin(_ user: String) {
        hasGuessed = true
        noteFailure(of: user)
        // Guessing costs time.
        service.loop.after(milliseconds: Self.wrongMs) { [weak self] in self?.answer(ReplyError(.auth, "user or password is wrong")) }
    }

    private static let wrongMs = 500

    private func noteFailure(of user: String) {
        AuditLog.node.add(
            AuditLog.failedLogin, [("user", String(decoding: user.utf8.prefix(128), as: UTF8.self)), ("from", remoteAddress ?? "this machine")],
            isAnybodys: true)
    }

    // MARK: Clients that answer the database themselves

    /// `done` hears why it may not log in, or nil. Who was logged in before, still is where it may not.
    package func logIn(user: String, _ options: LoginOptions, _ relay: any LoginRelay, done: @escaping (ReplyError?) -> Void) {
        let account = DatabaseAccount(user: user, password: "", host: remoteAddress, options: options)
        let (number, host, hasFailed) = (number, host, hasGuessed)
        isAuthenticated = false
        if !hasFailed, service.common.isQuiet, let again = service.recentLogin(account, relay.nativeAnswer, client?.agreement) {
            loggedIn(as: again)
            return done(nil)
        }
        isLoggingIn = true
        service.ask {
            (node, begin: @escaping @LoopActor @Sendable (Bool) -> Void) in
            node.logins.admit(number, from: host, hasFailed: hasFailed) { begin(true) }
        } done: { [weak self] _ in
            guard let self, self.isConnected else { return }
            if let again = self.service.recentLogin(account, relay.nativeAnswer, client?.agreement) {
                self.service.tell { $0.logins.knew(host) }
                self.isLoggingIn = false
                self.loggedIn(as: again)
                return done(nil)
            }
            self.logIn(account, relay, host, waitingUntilMs: EventLoop.nowMs() + self.service.settings.failover.clientWaitMs, done)
        }
    }

    /// In a change of master the database may be down for a moment: that is waited for, as by statements.
    private func logIn(
        _ account: DatabaseAccount, _ relay: any LoginRelay, _ host: PeerHost, waitingUntilMs dueMs: Int, _ done: @escaping (ReplyError?) -> Void
    ) {
        service.complete(account, relay.nativeAnswer, client?.agreement) { [self] known in
            guard isConnected else { return }
            let age = service.common.rights.value
            let isKnown = known.passwordHash != nil
            prove(known, isKnown ? nil : relay) { [self] result in
                switch result {
                case .success(let login): service.recentLogins.note(login, of: known, age: age, nowMs: EventLoop.nowMs())
                // What the client answered by itself is used up.
                case .failure(.databaseDown)
                where (isKnown || service.node.notReady != nil) && EventLoop.nowMs() < dueMs && service.node.wasReady && !service.isStopping:
                    service.loop.after(milliseconds: Self.retryMs) { [weak self] in
                        if let self, self.isConnected { self.logIn(account, relay, host, waitingUntilMs: dueMs, done) }
                    }
                    return
                case .failure: break
                }
                tried(result, account.user, host, done)
            }
        }
    }

    private func prove(_ account: DatabaseAccount, _ relay: (any LoginRelay)?, done: @escaping (Result<ProvenLogin, PoolError>) -> Void) {
        guard let relay else { return service.pool.logIn(account, nil, done: done) }
        let placesMax = service.settings.pool.connectionsMax / RelayedLogins.poolShare / service.common.loops
        service.relayedLogins.enter(relay, placesMax: placesMax) { [service] in
            service.pool.logIn(account, relay) { result in
                service.relayedLogins.leave(relay)
                done(result)
            }
        } turnOut: { [self] hasBegun in
            if !hasBegun { noteFailure(of: account.user) }
            client?.close()
        }
    }

    private func loggedIn(as account: DatabaseAccount) {
        local.account = account.with(LoginOptions())
        isAuthenticated = true
        service.common.loggedIn(number)
    }

    private func tried(_ result: Result<ProvenLogin, PoolError>, _ user: String, _ host: PeerHost, _ done: @escaping (ReplyError?) -> Void) {
        var isWrong = false
        if case .failure(.refused(let error)) = result { isWrong = !error.isAccountsLimit }
        if isWrong {
            service.common.noteGuess()
            // Also of a client that is gone: being asked again told it enough.
            noteFailure(of: user)
        }
        service.ask { [isWrong] (node, told: @escaping @LoopActor @Sendable (Bool) -> Void) in
            node.logins.tried(from: host, isWrong: isWrong) { told(true) }
        } done: { [self] _ in
            isLoggingIn = false
            guard isConnected else {
                if case .success(let login) = result, let own = login.connection { service.pool.discard(own) }
                return
            }
            switch result {
            case .success(let login):
                loggedIn(as: login.account)
                if let own = login.connection { local.adopt(own) }
                done(nil)
            case .failure(.refused(let error)):
                hasGuessed = hasGuessed || isWrong
                if let former { (local.account, isAuthenticated) = (former, true) }
                service.loop.after(milliseconds: isWrong ? Self.wrongMs : 0) { done(error.reply) }
            case .failure(let error): done(service.reply(toLoginBy: error))
            }
        }
    }

    // MARK: Clients of slaves

    /// A slave's node passes on who its client is, as the database there had it proved.
    func logIn(_ login: ForwardedLogin) {
        guard !isOverdue else { return turnOut(.noLogin) }
        local.leaveLogin()
        isAuthenticated = false
        var account = login.account
        if !login.isSealed(by: service.common.encryption.secrets) { (account.host, account.agreement) = (remoteAddress, nil) }
        logIn(account, waitingUntilMs: EventLoop.nowMs() + service.settings.failover.clientWaitMs)
    }
}

extension ClientService {
    /// Who a client is, as this node tells the master's.
    func forwarded(_ account: DatabaseAccount?) -> ForwardedLogin? {
        account.map { ForwardedLogin($0, by: common.encryption.secret(to: node.masterAddress?.description ?? "")) }
    }

    /// The account with its password's hash, where the database let it in a moment ago.
    fileprivate func recentLogin(_ account: DatabaseAccount, _ answer: NativeAnswer?, _ agreement: TransportAgreement?) -> DatabaseAccount? {
        let age = common.rights.value
        guard node.notReady == nil, let entries = knownAccounts.find(account.user, age: age) else { return nil }
        guard let answer else { return nil }
        guard let hash = answer.passwordHash(by: entries.hashes) else {
            // Else passwords could be tried here faster than there.
            common.noteGuess()
            return nil
        }
        var account = account.with(passwordHash: hash)
        if entries.wantsTLS { account.agreement = agreement }
        return recentLogins.contains(account, age: age, nowMs: EventLoop.nowMs()) ? account : nil
    }

    /// `done` hears as whom the client logs in: with the hash of its password, where its answer is right and the database tells the node what it is to be
    /// compared with, else the database is to ask it; and with what it agreed on, where an account wants that.
    fileprivate func complete(
        _ account: DatabaseAccount, _ answer: NativeAnswer?, _ agreement: TransportAgreement?, done: @escaping (DatabaseAccount) -> Void
    ) {
        let answer = answer.flatMap { $0.answer.isEmpty ? nil : $0 }
        guard answer != nil || agreement != nil else { return done(account) }
        func completed(by entries: AccountEntries) -> DatabaseAccount {
            var account = account
            if entries.wantsTLS { account.agreement = agreement }
            return answer?.passwordHash(by: entries.hashes).map(account.with(passwordHash:)) ?? account
        }
        if let known = knownAccounts.find(account.user, age: common.rights.value).map(completed), known.passwordHash != nil { return done(known) }
        findEntries(of: account.user) { done($0.map(completed) ?? account) }
    }

    /// While the node is not ready its database may well be up.
    fileprivate func reply(toLoginBy error: PoolError) -> ReplyError {
        if case .databaseDown = error, let why = node.notReady { return ReplyError(.databaseDown, "nobody can log in now: \(why.text)") }
        return PoolWords.reply(error)
    }

    /// Nil: the database does not tell.
    fileprivate func findEntries(of user: String, done: @escaping (AccountEntries?) -> Void) {
        let age = common.rights.value
        lookups.query("SELECT Priv FROM mysql.global_priv WHERE User=\(SQLText.literal(Array(user.utf8)))") { [self] result in
            guard case .success(let found) = result else { return done(nil) }
            let entries = AccountEntries(found.rows.compactMap { $0.first.flatMap { $0 } })
            knownAccounts.note(entries, of: user, age: age)
            done(entries)
        }
    }
}
