package import ClusterModel
import Digests
package import EventLoop
import Glibc
package import MariaDBConnector
package import MySQLProtocol
import NodeConfig
import NodeCore
import NodeLogging

/// The parts of a client's network connection that authentication needs.
package protocol ClientPeer: AnyObject {
    var host: PeerHost { get }
    /// The numeric address by which the database matches accounts. Nil for a client on this machine.
    var remoteAddress: String? { get }
    /// Nil if the connection is not encrypted.
    var transport: (any Transport)? { get }
    func close()
}

extension Channel: ClientPeer {
    package var host: PeerHost { PeerHost(of: descriptor) }
    package var remoteAddress: String? { PeerHost.remoteAddress(of: descriptor) }
}

/// How a client is authorized.
package enum AuthMethod: Equatable, Sendable {
    /// The client has the privileges of its database account, or all privileges if authentication is off.
    case account
    /// The client connected through the socket in the data directory, which only the node's user and root can open.
    case dataDirectory
    /// The client proved that it knows the cluster's secret.
    case clusterSecret
    /// The name in the client's certificate is listed in `tls.operators`.
    case certificate(String)
}

/// The identity of one client of any protocol, and the logins that establish it. The database decides on every login.
package final class ClientIdentity {
    package typealias Done = (ReplyError?) -> Void

    private static let retryDelayMs = 50
    private static let wrongPasswordDelayMs = 500

    package let clientNumber: UInt64
    /// The client's address is stored at the start, because it cannot be read from a broken connection.
    package let host: PeerHost
    package private(set) var remoteAddress: String?
    package var authMethod = AuthMethod.account
    /// Nil if the client's statements run as the node's shared client account.
    package private(set) var account: DatabaseAccount? { didSet { hasAccount = account != nil } }
    package private(set) var hasAccount: Bool = false
    package private(set) var isLoggedIn = false { didSet { if oldValue { anonymousSinceMs = EventLoop.nowMs() } } }
    package private(set) var isLoggingIn = false
    /// The database connection that the login opened. It is kept only if the node cannot log in again by itself, as
    /// with ed25519.
    package private(set) var boundConnection: MariaDBConnection?
    /// The account toward whose limit of connections this session counts.
    private var countedAccount: String? {
        didSet { if let oldValue { authenticator.clientSlots.endSession(of: oldValue) } }
    }
    let authenticator: Authenticator
    /// Nil once the client has disconnected.
    private var peer: (any ClientPeer)?
    /// The account that the client keeps if a change of user fails.
    private var formerAccount: DatabaseAccount?
    private var hasFailedLogin = false
    private var anonymousSinceMs = EventLoop.nowMs()

    package init(_ authenticator: Authenticator, _ peer: any ClientPeer) {
        self.authenticator = authenticator
        self.peer = peer
        host = peer.host
        remoteAddress = peer.remoteAddress
        clientNumber = authenticator.clientSlots.nextClientNumber()
    }

    private var node: NodeView { authenticator.node }
    package var isConnected: Bool { peer != nil }
    package var negotiatedTLS: NegotiatedTLS? { peer?.transport?.negotiatedTLS }

    /// The hash of the certificate that this node presented to the client.
    package var serverCertificateHash: [UInt8]? { peer?.transport?.localCertificateHash }

    /// The database's hash of the password that the client logged in with, if it is known.
    package var verifiedCredential: [UInt8]? {
        account?.passwordHash.map(Digests.sha1) ?? boundConnection?.login.verifiedCredential
    }

    /// Whether the client may do everything without an account.
    package var isOperator: Bool {
        switch authMethod {
        case .account: false
        case .dataDirectory, .clusterSecret: true
        // Checked every time, because a configuration reload may have changed `tls.operators`.
        case .certificate(let name): node.facts.settings.tls.isOperator(name)
        }
    }

    package var maySendRequests: Bool { isLoggedIn || isOperator || node.facts.settings.authentication == .none }
    package var isLoginOverdue: Bool {
        !maySendRequests && EventLoop.nowMs() - anonymousSinceMs > Authenticator.loginTimeoutMs
    }

    /// The client as the audit log names it.
    package var auditName: String {
        let origin = negotiatedTLS == nil ? "\(host)" : "\(host) by TLS"
        return switch authMethod {
        case .dataDirectory: "the node's own machine, by its data folder"
        case .clusterSecret: "who knows the cluster's secret, from \(origin)"
        case .certificate(let name): "who has the certificate of \(name), from \(origin)"
        case .account: "\(account?.user ?? "somebody") from \(origin)"
        }
    }

    package func disconnected() {
        peer = nil
        boundConnection = nil
        countedAccount = nil
        if isLoggingIn {
            LoopActor.post { [logins = authenticator.loginService, clientNumber] in logins.cancelLogin(clientNumber) }
        }
    }

    /// - Parameter mayReturn: whether the client gets its account back if its next login fails.
    package func logOut(mayReturn: Bool = false) {
        formerAccount = mayReturn && isLoggedIn && boundConnection == nil ? account : nil
        isLoggedIn = false
        boundConnection = nil
    }

    private func recordLogin(as account: DatabaseAccount?) {
        countedAccount = nil
        self.account = account
        isLoggedIn = true
        isLoggingIn = false
        authenticator.clientSlots.recordLogin(clientNumber)
    }

    private var loginDeadlineMs: Int { EventLoop.nowMs() + node.facts.settings.failover.clientWaitForMasterMs }

    /// The database may be down for a moment during a change of master. A login waits for it, as a statement does.
    private func mayWaitForDatabase(until deadlineMs: Int) -> Bool {
        EventLoop.nowMs() < deadlineMs && !node.facts.isStopping
    }

    private func scheduleRetry(_ attempt: @escaping () -> Void) {
        node.loop.after(milliseconds: Self.retryDelayMs) { [self] in if isConnected { attempt() } }
    }

    /// A gateway that connects through loopback counts as coming from its machine's address.
    package func belongsToGateway(at address: String?) { remoteAddress = remoteAddress ?? address }

    private func auditFailedLogin(of user: String) {
        let details = [
            ("user", String(decoding: user.utf8.prefix(128), as: UTF8.self)), ("from", remoteAddress ?? "this machine"),
        ]
        AuditLog.shared.addEvent(AuditLog.failedLoginEvent, details, isUnprivileged: true)
    }

    private func loginHost(for user: String) -> String? {
        remoteAddress ?? (user == "root" ? DatabaseAccount.localRootHost : nil)
    }

    // MARK: Logins with a known secret

    /// Logs in with a cleartext password, as the text protocol and HTTP do.
    package func logIn(user: [UInt8], password: [UInt8], done: @escaping Done) {
        let name = String(decoding: user, as: UTF8.self)
        let account = DatabaseAccount(
            user: name,
            password: String(decoding: password, as: UTF8.self),
            host: loginHost(for: name)
        )
        // An empty password is always rejected, because it does not prove the client's identity.
        guard !password.isEmpty else { return rejectLogin(account.user, done) }
        logIn(account, deadlineMs: loginDeadlineMs, done)
    }

    /// Logs in with the credentials that a slave forwarded for its client. The forwarded address is trusted only if
    /// signed with one of `secrets`.
    package func logIn(_ login: ForwardedLogin, secrets: [[UInt8]], done: @escaping Done) {
        var account = login.account
        if !login.isSigned(by: secrets) {
            account.clientHost = remoteAddress
            account.negotiatedTLS = nil
        }
        let deadlineMs = loginDeadlineMs
        func attempt() { verifyCredentials(account, deadlineMs: deadlineMs, again: attempt, done) }
        attempt()
    }

    /// If the account requires TLS and the client's connection is encrypted, the database login uses TLS too.
    private func logIn(_ account: DatabaseAccount, deadlineMs: Int, _ done: @escaping Done) {
        let again = { [self] in logIn(account, deadlineMs: deadlineMs, done) }
        guard negotiatedTLS != nil || account.clientHost == nil else {
            return verifyCredentials(account, deadlineMs: deadlineMs, again: again, done)
        }
        isLoggingIn = true
        authenticator.findEntries(of: account.user) { [self] entries in
            guard isConnected else { return }
            if entries == nil, mayWaitForDatabase(until: deadlineMs) { return scheduleRetry(again) }
            var account = account
            account.clientHost = account.clientHost ?? entries?.loopbackAddress
            if let negotiatedTLS, entries?.requiresTLS == true {
                account = account.with(passwordHash: Digests.sha1(Array(account.password.utf8)))
                account.negotiatedTLS = negotiatedTLS
            }
            verifyCredentials(account, deadlineMs: deadlineMs, again: again, done)
        }
    }

    private func verifyCredentials(
        _ account: DatabaseAccount,
        deadlineMs: Int,
        again: @escaping () -> Void,
        _ done: @escaping Done
    ) {
        isLoggingIn = true
        node.callOnNodeLoop { [logins = authenticator.loginService, clientNumber, host, hasFailedLogin] in
            logins.logIn(clientNumber, as: account, from: host, hasFailed: hasFailedLogin, done: $0)
        } done: { [self] (result: Result<DatabaseError?, PoolError>) in
            guard isConnected else { return }
            if case .failure(.databaseDown) = result, node.facts.hasServedClients, mayWaitForDatabase(until: deadlineMs)
            {
                return scheduleRetry(again)
            }
            isLoggingIn = false
            switch result {
            case .success:
                recordLogin(as: account)
                done(nil)
            case .failure(.refused(let error)) where !error.isAccountLimit: rejectLogin(account.user, done)
            case .failure(let error): done(authenticator.loginError(error))
            }
        }
    }

    private func rejectLogin(_ user: String, _ done: @escaping Done) {
        hasFailedLogin = true
        auditFailedLogin(of: user)
        node.loop.after(milliseconds: Self.wrongPasswordDelayMs) { [self] in
            if isConnected { done(ReplyError(.auth, "user or password is wrong")) }
        }
    }

    // MARK: Logins on a gateway

    package func loginAtMasterBegan() { isLoggingIn = true }

    /// - Parameter user: nil if the cluster has no accounts.
    package func loginAtMasterSucceeded(user: String?) {
        recordLogin(as: user.map { DatabaseAccount(user: $0, password: "", host: remoteAddress) })
    }

    package func loginAtMasterFailed() {
        isLoggingIn = false
        if let formerAccount { recordLogin(as: formerAccount) }
    }

    // MARK: Challenge-response logins

    /// Logs in a client of MariaDB's protocol, which answers the database's challenges through `relay`.
    ///
    /// - Parameter user: the name in the character set of `options`.
    package func logIn(user: [UInt8], _ options: LoginOptions, _ relay: any LoginRelay, done: @escaping Done) {
        guard let charset = options.charset, !charset.hasPrefix("utf8"), user.contains(where: { $0 > 0x7F }) else {
            return logIn(name: String(decoding: user, as: UTF8.self), options, relay, done)
        }
        isLoggedIn = false
        isLoggingIn = true
        let deadlineMs: Int = loginDeadlineMs
        func attempt() {
            authenticator.transcode(user, from: charset) { [self] name in
                guard isConnected else { return }
                if name == nil, mayWaitForDatabase(until: deadlineMs) { return scheduleRetry(attempt) }
                if let name { return logIn(name: name, options, relay, done) }
                isLoggingIn = false
                done(authenticator.loginError(.databaseDown(nil)))
            }
        }
        attempt()
    }

    private func logIn(name user: String, _ options: LoginOptions, _ relay: any LoginRelay, _ done: @escaping Done) {
        let isSystemRoot = relay.isNodeSystemUser && geteuid() == 0
        let account = DatabaseAccount(
            user: user,
            password: "",
            host: isSystemRoot ? remoteAddress : loginHost(for: user),
            options: options
        )
        func usesCache() -> Bool {
            guard let cached = authenticator.cachedLogin(account, relay.nativePasswordResponse, negotiatedTLS) else {
                return false
            }
            recordLogin(as: cached.with(LoginOptions()))
            return true
        }
        isLoggedIn = false
        if !hasFailedLogin, authenticator.clientSlots.maySkipRateLimiter, usesCache() { return done(nil) }
        isLoggingIn = true
        node.callOnNodeLoop {
            [logins = authenticator.loginService, clientNumber, host, hasFailedLogin]
            (begin: @escaping NodeView.Reply<Bool>) in
            logins.awaitLoginTurn(clientNumber, from: host, hasFailed: hasFailedLogin) { begin(true) }
        } done: { [self] _ in
            guard isConnected else { return }
            guard usesCache() else { return runChallengeLogin(account, relay, deadlineMs: loginDeadlineMs, done) }
            LoopActor.post { [logins = authenticator.loginService, host] in logins.cachedLoginUsed(from: host) }
            done(nil)
        }
    }

    private func runChallengeLogin(
        _ account: DatabaseAccount,
        _ relay: any LoginRelay,
        deadlineMs: Int,
        _ done: @escaping Done
    ) {
        authenticator.completeCredentials(account, relay.nativePasswordResponse, negotiatedTLS) { [self] completed in
            guard isConnected else { return }
            // The system's root user gets `root@localhost`, unless it has given the password of another root account.
            var completed = completed
            if completed.passwordHash != nil {
                completed.clientHost = loginHost(for: account.user) ?? completed.clientHost
            }
            authenticator.logInToDatabase(completed, relay) { [self] hasBegun in
                if !hasBegun { auditFailedLogin(of: account.user) }
                peer?.close()
            } done: { [self] result in
                // A client answers only one round of challenges.
                let isRepeatable = !relay.hasForwardedChallenge || node.facts.notReadyError != nil
                if case .failure(.databaseDown) = result, isRepeatable, node.facts.hasServedClients,
                    mayWaitForDatabase(until: deadlineMs)
                {
                    return scheduleRetry { [self] in runChallengeLogin(account, relay, deadlineMs: deadlineMs, done) }
                }
                challengeEnded(result, user: account.user, done)
            }
        }
    }

    /// A session that logs in again gives up its former place first.
    private func admit(_ login: VerifiedLogin) -> Result<VerifiedLogin, PoolError> {
        guard let limit = login.connectionLimit else { return .success(login) }
        if countedAccount == limit.account { countedAccount = nil }
        guard !authenticator.clientSlots.beginSession(within: limit) else { return .success(login) }
        if let connection = login.connection { authenticator.pool.discard(connection) }
        return .failure(.refused(limit.refusal))
    }

    private func challengeEnded(_ result: Result<VerifiedLogin, PoolError>, user: String, _ done: @escaping Done) {
        let isWrong = if case .failure(.refused(let error)) = result { !error.isAccountLimit } else { false }
        // Count the failure even if the client has disconnected: it may have learned from a second challenge that the
        // password was wrong.
        if isWrong {
            authenticator.clientSlots.recordWrongPassword()
            auditFailedLogin(of: user)
        }
        node.callOnNodeLoop { [logins = authenticator.loginService, host] (counted: @escaping NodeView.Reply<Bool>) in
            logins.loginEnded(from: host, isWrong: isWrong) { counted(true) }
        } done: { [self] _ in
            isLoggingIn = false
            guard isConnected else {
                if case .success(let login) = result, let connection = login.connection {
                    authenticator.pool.discard(connection)
                }
                return
            }
            switch result.flatMap(admit) {
            case .success(let login):
                recordLogin(as: login.account.with(LoginOptions()))
                countedAccount = login.connectionLimit?.account
                boundConnection = login.connection
                done(nil)
            case .failure(.refused(let error)):
                hasFailedLogin = hasFailedLogin || isWrong
                if let formerAccount {
                    account = formerAccount
                    isLoggedIn = true
                }
                node.loop.after(milliseconds: isWrong ? Self.wrongPasswordDelayMs : 0) { done(error.reply) }
            case .failure(let error): done(authenticator.loginError(error))
            }
        }
    }
}

extension ReplyError {
    package static let unexpectedPassword: ReplyError = ReplyError(
        .auth,
        "this node asks for no password (authentication is \"none\"); leave it out"
    )
    package static let authRequired = ReplyError(.authRequired, "log in first: .auth <user> <password>")
    package static let loginTimedOut = ReplyError(
        .idleTimeout,
        """
        no login was received within \(Authenticator.loginTimeoutMs) ms; connect again, and send .auth <user> \
        <password> first
        """
    )
    package static let loginConnectionLost = ReplyError(
        .connectionLost,
        """
        the connection to this node's database is gone, and this account's login can't be repeated by the node; \
        connect again
        """
    )
}
