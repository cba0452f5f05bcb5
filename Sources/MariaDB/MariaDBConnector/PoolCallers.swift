import EventLoop

/// An account that a login of its own is to prove, and what that login is to be asked.
struct AccountProof {
    let ticket: PoolTicket
    let account: DatabaseAccount
    /// A statement that leaves nothing behind.
    let question: String?
    let timer: TimerID
    /// The client answers the server itself.
    var relay: (any LoginRelay)?
    /// Hears why there is no such login, or what came of it.
    let done: (Result<ProvenLogin, PoolError>) -> Void
}

/// A login that the server took.
package struct ProvenLogin {
    /// As whom others can log in like it.
    package let account: DatabaseAccount
    /// What the server said against the question; nil where it ran, or none was asked.
    let answer: DatabaseError?
    /// Where nobody can: the login itself, which is the caller's.
    package let connection: MariaDBConnection?
    /// The password alone decides whether the account may log in: no limit, no end, no certificate.
    package let isByPasswordAlone: Bool
}

/// Somebody who waits for a connection.
struct PoolWaiter {
    let ticket: PoolTicket
    /// Nil: the target's.
    let account: DatabaseAccount?
    let database: [UInt8]?
    let timer: TimerID
    let done: (Result<MariaDBConnection, PoolError>) -> Void
}
