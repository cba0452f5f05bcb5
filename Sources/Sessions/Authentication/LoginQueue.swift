package import EventLoop
package import MariaDBConnector
package import NodeLogging

/// Queues clients' logins behind the rate limiter. The database checks the passwords.
@LoopActor package final class LoginQueue: LoginService {
    private struct Login {
        let host: PeerHost
        let begin: @LoopActor () -> Void
    }

    private static let pollIntervalMs = 50
    private static let warningIntervalMs = 60_000

    /// Logins have their own pool, because clients can exhaust the pool for statements.
    private static let connectionsMax = 16

    private let loop: EventLoop
    private let log: NodeLog
    private let privilegeWatch: PrivilegeWatch
    private let pool: ConnectionPool
    private var rateLimiter = LoginRateLimiter()
    /// Keyed by session number.
    private var waitingLogins: [UInt64: Login] = [:]
    private var timer: TimerID?
    private var lastWarningMs = Int.min / 2

    package init(
        _ loop: EventLoop,
        _ log: NodeLog,
        _ rights: PrivilegeWatch,
        _ age: PrivilegeGeneration,
        clientBudget: PoolBudget
    ) {
        self.loop = loop
        self.log = log
        self.privilegeWatch = rights
        pool = ConnectionPool(loop, limits: PoolLimits(connectionsMax: Self.connectionsMax, idleMs: 1000), rights: age)
        pool.clientBudget = clientBudget
    }

    package func setDatabaseTarget(_ target: DatabaseTarget?) { pool.use(target) }
    package func closePool() { pool.close() }

    /// Runs a short statement with a fresh login of the account, so that its current privileges apply. If `account` is
    /// nil, it uses a pooled connection of the shared client account. `done` receives the server's error, if any.
    package func query(_ question: String, as account: DatabaseAccount?, done: @escaping Done) {
        if let account { return pool.authenticate(account, asking: question) { done($0) } }
        _ = pool.acquire(account: nil) { [pool] result in
            switch result {
            case .failure(let error): done(.failure(error))
            case .success(let connection):
                connection.query(question) { result in
                    pool.release(connection)
                    if case .failure(let error) = result { done(.success(error)) } else { done(.success(nil)) }
                }
            }
        }
    }

    /// Checks the password with a fresh database login. `hasFailed` is true if this connection has tried a wrong
    /// password before.
    package func logIn(
        _ session: UInt64,
        as account: DatabaseAccount,
        from host: PeerHost,
        hasFailed: Bool,
        done: @escaping Done
    ) {
        awaitLoginTurn(session, from: host, hasFailed: hasFailed) { [self] in
            pool.authenticate(account) { [self] result in
                let isWrong = if case .failure(.refused(let error)) = result { !error.isAccountLimit } else { false }
                guard case .success = result else {
                    loginEnded(from: host, isWrong: isWrong) {}
                    return done(result)
                }
                loginEnded(from: host, isWrong: false) { done(result) }
            }
        }
    }

    package func awaitLoginTurn(
        _ session: UInt64,
        from host: PeerHost,
        hasFailed: Bool,
        mayBegin: @escaping @LoopActor () -> Void
    ) {
        waitingLogins[session] = Login(host: host, begin: mayBegin)
        beginLogins(rateLimiter.enqueue(session, from: host, hasFailed: hasFailed, nowMs: EventLoop.nowMs()))
    }

    package func cancelLogin(_ session: UInt64) {
        guard let login = waitingLogins.removeValue(forKey: session) else { return }
        rateLimiter.cancelWaitingLogin(session, from: login.host)
    }

    private func beginLogins(_ sessions: [UInt64]) {
        for session in sessions {
            waitingLogins.removeValue(forKey: session)?.begin()
        }
        if rateLimiter.hasWaitingLogins, timer == nil { scheduleAdmission(afterMs: Self.pollIntervalMs) }
    }

    package func loginEnded(from host: PeerHost, isWrong: Bool, done: @escaping @LoopActor () -> Void) {
        let wrong = rateLimiter.recordResult(from: host, isWrong: isWrong, nowMs: EventLoop.nowMs())
        if isWrong { warnAboutGuessing(wrong, host) }
        // Deferred to avoid recursion: if the database is down, every waiting login fails immediately.
        if rateLimiter.hasWaitingLogins { scheduleAdmission(afterMs: 0) }
        if isWrong { done() } else { privilegeWatch.checkForChanges { done() } }
    }

    package func checkPrivileges(done: @escaping @LoopActor () -> Void) { privilegeWatch.checkForChanges(done) }

    package func cachedLoginUsed(from host: PeerHost) {
        _ = rateLimiter.recordResult(from: host, isWrong: false, nowMs: EventLoop.nowMs())
        if rateLimiter.hasWaitingLogins { scheduleAdmission(afterMs: 0) }
    }

    private func scheduleAdmission(afterMs milliseconds: Int) {
        loop.cancel(timer)
        timer = loop.after(milliseconds: milliseconds) { [weak self] in
            guard let self else { return }
            self.timer = nil
            self.beginLogins(self.rateLimiter.admitWaitingLogins(nowMs: EventLoop.nowMs()))
        }
    }

    private func warnAboutGuessing(_ wrong: Int, _ host: PeerHost) {
        guard wrong >= LoginRateLimiter.guessingThreshold, EventLoop.nowMs() - lastWarningMs >= Self.warningIntervalMs
        else { return }
        lastWarningMs = EventLoop.nowMs()
        log.warning(
            "possible password guessing; rate-limiting logins from this address",
            ["from": "\(host)", "wrong": "\(wrong)"]
        )
    }

    /// A summary of the addresses that are guessing passwords, for `.status`.
    package var guessingSummary: String {
        let all = rateLimiter.guessingAddresses(nowMs: EventLoop.nowMs())
        guard !all.isEmpty else { return "none" }
        let more = all.count > 3 ? " and \(all.count - 3) more" : ""
        return all.prefix(3).map { "\($0.wrong) wrong passwords from \($0.host)" }.joined(separator: ", ") + more
    }
}
