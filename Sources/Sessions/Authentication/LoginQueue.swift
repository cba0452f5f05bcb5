package import EventLoop
package import MariaDBConnector
package import NodeCore
import NodeLogging

/// Queues clients' logins behind the rate limiter. The database checks the passwords.
@LoopActor package final class LoginQueue: LoginService {
    private struct Login {
        let host: PeerHost
        let begin: @LoopActor () -> Void
    }

    private static let tickMs = 50
    private static let toldMs = 60_000

    /// Logins have their own pool, because clients can exhaust the pool for statements.
    private static let connectionsMax = 16

    private let context: NodeContext
    private let rights: PrivilegeWatch
    private let pool: ConnectionPool
    private var limit = LoginRateLimiter()
    /// Keyed by session number.
    private var logins: [UInt64: Login] = [:]
    private var timer: TimerID?
    private var lastToldMs = Int.min / 2

    package init(_ context: NodeContext, _ rights: PrivilegeWatch, _ age: PrivilegeGeneration) {
        self.context = context
        self.rights = rights
        pool = ConnectionPool(context.loop, limits: PoolLimits(connectionsMax: Self.connectionsMax, idleMs: 1000), rights: age)
    }

    package func use(_ target: DatabaseTarget?) { pool.use(target) }
    package func end() { pool.close() }

    /// Runs a short statement with a fresh login of the account, so that its current privileges apply. If `account` is nil, it uses a
    /// pooled connection of the shared client account. `done` receives the server's error, if any.
    package func query(_ question: String, as account: DatabaseAccount?, done: @escaping Done) {
        if let account { return pool.prove(account, asking: question) { done($0) } }
        _ = pool.acquire(account: nil, database: nil, preferred: nil) { [pool] result in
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

    /// Checks the password with a fresh database login. `hasFailed` is true if this connection has tried a wrong password before.
    package func logIn(_ session: UInt64, as account: DatabaseAccount, from host: PeerHost, hasFailed: Bool, done: @escaping Done) {
        admit(session, from: host, hasFailed: hasFailed) { [self] in
            pool.prove(account) { [self] result in
                let isWrong = if case .failure(.refused(let error)) = result { !error.isAccountLimit } else { false }
                guard case .success = result else {
                    loginEnded(from: host, isWrong: isWrong) {}
                    return done(result)
                }
                loginEnded(from: host, isWrong: false) { done(result) }
            }
        }
    }

    package func admit(_ session: UInt64, from host: PeerHost, hasFailed: Bool, mayBegin: @escaping @LoopActor () -> Void) {
        logins[session] = Login(host: host, begin: mayBegin)
        begin(limit.came(session, from: host, hasFailed: hasFailed, nowMs: EventLoop.nowMs()))
    }

    package func leave(_ session: UInt64) {
        guard let login = logins.removeValue(forKey: session) else { return }
        limit.left(session, from: login.host)
    }

    private func begin(_ sessions: [UInt64]) {
        for session in sessions {
            logins.removeValue(forKey: session)?.begin()
        }
        if limit.isWaiting, timer == nil { goOn(afterMs: Self.tickMs) }
    }

    package func loginEnded(from host: PeerHost, isWrong: Bool, done: @escaping @LoopActor () -> Void) {
        let wrong = limit.ended(from: host, isWrong: isWrong, nowMs: EventLoop.nowMs())
        if isWrong { tell(wrong, host) }
        // Deferred to avoid recursion: if the database is down, every waiting login fails immediately.
        if limit.isWaiting { goOn(afterMs: 0) }
        if isWrong { done() } else { rights.look { done() } }
    }

    package func cachedLoginUsed(from host: PeerHost) {
        _ = limit.ended(from: host, isWrong: false, nowMs: EventLoop.nowMs())
        if limit.isWaiting { goOn(afterMs: 0) }
    }

    private func goOn(afterMs milliseconds: Int) {
        context.loop.cancel(timer)
        timer = context.loop.after(milliseconds: milliseconds) { [weak self] in
            guard let self else { return }
            self.timer = nil
            self.begin(self.limit.ticked(nowMs: EventLoop.nowMs()))
        }
    }

    private func tell(_ wrong: Int, _ host: PeerHost) {
        guard wrong >= LoginRateLimiter.failuresMin, EventLoop.nowMs() - lastToldMs >= Self.toldMs else { return }
        lastToldMs = EventLoop.nowMs()
        context.log.warning("possible password guessing; rate-limiting logins from this address", ["from": "\(host)", "wrong": "\(wrong)"])
    }

    /// A summary of the addresses that are guessing passwords, for `.status`.
    package var explanation: String {
        let all = limit.suspects(nowMs: EventLoop.nowMs())
        guard !all.isEmpty else { return "none" }
        let more = all.count > 3 ? " and \(all.count - 3) more" : ""
        return all.prefix(3).map { "\($0.wrong) wrong passwords from \($0.host)" }.joined(separator: ", ") + more
    }
}
