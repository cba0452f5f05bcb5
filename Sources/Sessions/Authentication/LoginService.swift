package import EventLoop
package import MariaDBConnector

/// Rate-limits logins, and checks passwords and privileges with a fresh database login. It runs on the node's loop.
@LoopActor package protocol LoginService: AnyObject, Sendable {
    /// Receives the server's error for the query, if any, or the reason why the login failed.
    typealias Done = @LoopActor (Result<DatabaseError?, PoolError>) -> Void

    /// Checks an account's password. `hasFailed` is true if this connection has tried a wrong password before.
    func logIn(
        _ session: UInt64,
        as account: DatabaseAccount,
        from host: PeerHost,
        hasFailed: Bool,
        done: @escaping Done
    )
    /// Calls `mayBegin` when the rate limiter allows a login from the address. The caller must then call `loginEnded`
    /// or `cachedLoginUsed`.
    func awaitLoginTurn(
        _ session: UInt64,
        from host: PeerHost,
        hasFailed: Bool,
        mayBegin: @escaping @LoopActor () -> Void
    )
    /// Reports a login's result to the rate limiter. Unless the password was wrong, `done` waits for a check for
    /// privilege changes.
    func loginEnded(from host: PeerHost, isWrong: Bool, done: @escaping @LoopActor () -> Void)
    /// Calls `done` once the latest change of an account has reached its sessions.
    func checkPrivileges(done: @escaping @LoopActor () -> Void)
    func cachedLoginUsed(from host: PeerHost)
    /// Removes a disconnected client's login from the queue.
    func cancelLogin(_ session: UInt64)
    /// Runs a short statement as the account, or as the shared client account if it is nil.
    func query(_ sql: String, as account: DatabaseAccount?, done: @escaping Done)
}
