package import ClusterModel
import Digests
package import EventLoop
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

    private static let retryMs = 50
    private static let penaltyMs = 500

    package let number: UInt64
    /// The client's address is stored at the start, because it cannot be read from a broken connection.
    package let host: PeerHost, remoteAddress: String?
    package var method = AuthMethod.account
    /// Nil if the client's statements run as the node's shared client account.
    package private(set) var account: DatabaseAccount?
    package private(set) var isLoggedIn = false { didSet { if oldValue { anonymousSinceMs = EventLoop.nowMs() } } }
    package private(set) var isLoggingIn = false
    /// The database connection that the login opened. It is kept only if the node cannot log in again by itself, as with ed25519.
    package private(set) var boundConnection: MariaDBConnection?
    let authenticator: Authenticator
    /// Nil once the client has disconnected.
    private var peer: (any ClientPeer)?
    /// The account that the client keeps if a change of user fails.
    private var formerAccount: DatabaseAccount?
    private var hasFailed = false
    private var anonymousSinceMs = EventLoop.nowMs()

    package init(_ authenticator: Authenticator, _ peer: any ClientPeer) {
        (self.authenticator, self.peer, host, remoteAddress) = (authenticator, peer, peer.host, peer.remoteAddress)
        number = authenticator.slots.nextClientNumber()
    }

    private var node: NodeView { authenticator.node }
    package var isConnected: Bool { peer != nil }
    package var agreement: NegotiatedTLS? { peer?.transport?.agreement }

    /// Whether the client may do everything without an account.
    package var isOperator: Bool {
        switch method {
        case .account: false
        case .dataDirectory, .clusterSecret: true
        // Checked every time, because a configuration reload may have changed `tls.operators`.
        case .certificate(let name): node.facts.settings.tls.isOperator(name)
        }
    }

    package var isAllowed: Bool { isLoggedIn || isOperator || node.facts.settings.authentication == .none }
    package var isOverdue: Bool { !isAllowed && EventLoop.nowMs() - anonymousSinceMs > Authenticator.loginMs }

    /// The client as the audit log names it.
    package var auditName: String {
        let origin = agreement == nil ? "\(host)" : "\(host) by TLS"
        return switch method {
        case .dataDirectory: "the node's own machine, by its data folder"
        case .clusterSecret: "who knows the cluster's secret, from \(origin)"
        case .certificate(let name): "who has the certificate of \(name), from \(origin)"
        case .account: "\(account?.user ?? "somebody") from \(origin)"
        }
    }

    package func disconnected() {
        (peer, boundConnection) = (nil, nil)
        if isLoggingIn { LoopActor.post { [logins = authenticator.logins, number] in logins.leave(number) } }
    }

    /// - Parameter mayReturn: whether the client gets its account back if its next login fails.
    package func logOut(mayReturn: Bool = false) {
        formerAccount = mayReturn && isLoggedIn && boundConnection == nil ? account : nil
        (isLoggedIn, boundConnection) = (false, nil)
    }

    private func loggedIn(as account: DatabaseAccount) {
        (self.account, isLoggedIn, isLoggingIn) = (account, true, false)
        authenticator.slots.loggedIn(number)
    }

    private var loginDeadlineMs: Int { EventLoop.nowMs() + node.facts.settings.failover.clientWaitMs }

    /// The database may be down for a moment during a change of master. A login waits for it, as a statement does.
    private func mayWait(until deadlineMs: Int) -> Bool { EventLoop.nowMs() < deadlineMs && !node.facts.isStopping }

    private func retry(_ attempt: @escaping () -> Void) {
        node.loop.after(milliseconds: Self.retryMs) { [self] in if isConnected { attempt() } }
    }

    private func auditFailure(of user: String) {
        let details = [("user", String(decoding: user.utf8.prefix(128), as: UTF8.self)), ("from", remoteAddress ?? "this machine")]
        AuditLog.node.add(AuditLog.failedLogin, details, isUnprivileged: true)
    }

    // MARK: Logins with a known secret

    /// Logs in with a cleartext password, as the text protocol and HTTP do.
    package func logIn(user: [UInt8], password: [UInt8], done: @escaping Done) {
        let account = DatabaseAccount(
            user: String(decoding: user, as: UTF8.self), password: String(decoding: password, as: UTF8.self), host: remoteAddress)
        // An empty password is always rejected, because it does not prove the client's identity.
        guard !password.isEmpty else { return reject(account.user, done) }
        logIn(account, deadlineMs: loginDeadlineMs, done)
    }

    /// Logs in with the credentials that a slave forwarded for its client. The forwarded address is trusted only if signed with one of `secrets`.
    package func logIn(_ login: ForwardedLogin, secrets: [[UInt8]], done: @escaping Done) {
        var account = login.account
        if !login.isSealed(by: secrets) { (account.host, account.agreement) = (remoteAddress, nil) }
        let deadlineMs = loginDeadlineMs
        func attempt() { check(account, deadlineMs: deadlineMs, again: attempt, done) }
        attempt()
    }

    /// If the account requires TLS and the client's connection is encrypted, the database login uses TLS too.
    private func logIn(_ account: DatabaseAccount, deadlineMs: Int, _ done: @escaping Done) {
        let again = { [self] in logIn(account, deadlineMs: deadlineMs, done) }
        guard let agreement else { return check(account, deadlineMs: deadlineMs, again: again, done) }
        isLoggingIn = true
        authenticator.findEntries(of: account.user) { [self] entries in
            guard isConnected else { return }
            if entries == nil, mayWait(until: deadlineMs) { return retry(again) }
            var account = account
            if entries?.wantsTLS == true {
                account = account.with(passwordHash: Digests.sha1(Array(account.password.utf8)))
                account.agreement = agreement
            }
            check(account, deadlineMs: deadlineMs, again: again, done)
        }
    }

    private func check(_ account: DatabaseAccount, deadlineMs: Int, again: @escaping () -> Void, _ done: @escaping Done) {
        isLoggingIn = true
        node.ask { [logins = authenticator.logins, number, host, hasFailed] in
            logins.logIn(number, as: account, from: host, hasFailed: hasFailed, done: $0)
        } done: { [self] (result: Result<DatabaseError?, PoolError>) in
            guard isConnected else { return }
            if case .failure(.databaseDown) = result, node.facts.wasReady, mayWait(until: deadlineMs) { return retry(again) }
            isLoggingIn = false
            switch result {
            case .success:
                loggedIn(as: account)
                done(nil)
            case .failure(.refused(let error)) where !error.isAccountLimit: reject(account.user, done)
            case .failure(let error): done(authenticator.loginError(error))
            }
        }
    }

    private func reject(_ user: String, _ done: @escaping Done) {
        hasFailed = true
        auditFailure(of: user)
        node.loop.after(milliseconds: Self.penaltyMs) { [self] in if isConnected { done(ReplyError(.auth, "user or password is wrong")) } }
    }

    // MARK: Challenge-response logins

    /// Logs in a client of MariaDB's protocol, which answers the database's challenges through `relay`.
    package func logIn(user: String, _ options: LoginOptions, _ relay: any LoginRelay, done: @escaping Done) {
        let account = DatabaseAccount(user: user, password: "", host: remoteAddress, options: options)
        func usesCache() -> Bool {
            guard let cached = authenticator.cachedLogin(account, relay.nativeAnswer, agreement) else { return false }
            loggedIn(as: cached.with(LoginOptions()))
            return true
        }
        isLoggedIn = false
        if !hasFailed, authenticator.slots.isQuiet, usesCache() { return done(nil) }
        isLoggingIn = true
        node.ask { [logins = authenticator.logins, number, host, hasFailed] (begin: @escaping NodeView.Reply<Bool>) in
            logins.admit(number, from: host, hasFailed: hasFailed) { begin(true) }
        } done: { [self] _ in
            guard isConnected else { return }
            guard usesCache() else { return challenge(account, relay, deadlineMs: loginDeadlineMs, done) }
            LoopActor.post { [logins = authenticator.logins, host] in logins.cachedLoginUsed(from: host) }
            done(nil)
        }
    }

    private func challenge(_ account: DatabaseAccount, _ relay: any LoginRelay, deadlineMs: Int, _ done: @escaping Done) {
        authenticator.complete(account, relay.nativeAnswer, agreement) { [self] completed in
            guard isConnected else { return }
            authenticator.prove(completed, relay) { [self] hasBegun in
                if !hasBegun { auditFailure(of: account.user) }
                peer?.close()
            } done: { [self] result in
                // A retry needs the password hash, because a response that was relayed to the database is valid for one challenge only.
                let isRepeatable = completed.passwordHash != nil || node.facts.notReady != nil
                if case .failure(.databaseDown) = result, isRepeatable, node.facts.wasReady, mayWait(until: deadlineMs) {
                    return retry { [self] in challenge(account, relay, deadlineMs: deadlineMs, done) }
                }
                challengeEnded(result, user: account.user, done)
            }
        }
    }

    private func challengeEnded(_ result: Result<VerifiedLogin, PoolError>, user: String, _ done: @escaping Done) {
        let isWrong = if case .failure(.refused(let error)) = result { !error.isAccountLimit } else { false }
        // Count the failure even if the client has disconnected: it may have learned from a second challenge that the password was wrong.
        if isWrong {
            authenticator.slots.recordWrongPassword()
            auditFailure(of: user)
        }
        node.ask { [logins = authenticator.logins, host] (counted: @escaping NodeView.Reply<Bool>) in
            logins.loginEnded(from: host, isWrong: isWrong) { counted(true) }
        } done: { [self] _ in
            isLoggingIn = false
            guard isConnected else {
                if case .success(let login) = result, let connection = login.connection { authenticator.pool.discard(connection) }
                return
            }
            switch result {
            case .success(let login):
                loggedIn(as: login.account.with(LoginOptions()))
                boundConnection = login.connection
                done(nil)
            case .failure(.refused(let error)):
                hasFailed = hasFailed || isWrong
                if let formerAccount { (account, isLoggedIn) = (formerAccount, true) }
                node.loop.after(milliseconds: isWrong ? Self.penaltyMs : 0) { done(error.reply) }
            case .failure(let error): done(authenticator.loginError(error))
            }
        }
    }
}

extension ReplyError {
    package static let authRequired = ReplyError(.authRequired, "log in first: .auth <user> <password>")
    package static let loginTimedOut = ReplyError(
        .idleTimeout, "no login was received within \(Authenticator.loginMs) ms; connect again, and send .auth <user> <password> first")
    package static let loginLost = ReplyError(
        .connectionLost, "the connection to this node's database is gone, and this account's login can't be repeated by the node; connect again")
}
