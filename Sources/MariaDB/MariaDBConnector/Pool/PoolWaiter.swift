import EventLoop

/// A queued request to authenticate an account with a new login.
struct PendingLogin {
    let ticket: PoolTicket
    let account: DatabaseAccount
    /// A statement without side effects to run after the login.
    let privilegeCheckSQL: String?
    let timer: TimerID
    /// Set if the client answers the server's challenges itself.
    var relay: (any LoginRelay)?
    let done: (Result<VerifiedLogin, PoolError>) -> Void
}

/// A login that the server accepted.
package struct VerifiedLogin {
    /// The account with which further connections can be opened.
    package let account: DatabaseAccount
    /// The error of the privilege check statement, or nil if it succeeded or there was none.
    let privilegeCheckError: DatabaseError?
    /// The login's own connection, if the pool cannot open another like it. The caller owns it.
    package let connection: MariaDBConnection?
    /// Whether the password is the only condition for login: the account has no resource limit, expiry or certificate
    /// requirement.
    package let requiresOnlyPassword: Bool
    package var connectionLimit: ConnectionLimit?
}

/// A caller that is waiting for a connection.
struct PoolWaiter {
    let ticket: PoolTicket
    /// Nil for the target's default account.
    let account: DatabaseAccount?
    let timer: TimerID
    let done: (Result<MariaDBConnection, PoolError>) -> Void
}
