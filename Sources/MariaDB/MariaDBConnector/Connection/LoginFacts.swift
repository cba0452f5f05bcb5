import MySQLProtocol

/// The properties of a connection's account that its login has shown.
package struct LoginFacts {
    /// The challenge and response of the client's relayed login.
    var relayedExchange: RelayedExchange?
    /// Whether the account's password has expired and must be changed before any other statement.
    package internal(set) var isPasswordExpired: Bool = false
    var connectionLimit: ConnectionLimit?
    /// The account's `MAX_STATEMENT_TIME`, which a server applies only at a login.
    var statementSecondsMax: Double?
    /// The account that the server has matched, as `user@host`, and its default role.
    var currentUser: String?, role: String?
    /// Nil unless clients log in with accounts.
    package internal(set) var watchedAccount: WatchedAccount?
    /// See `VerifiedLogin.requiresOnlyPassword`.
    var requiresOnlyPassword: Bool = false
    /// The account's stored `ed25519` or `parsec` credential. The client can derive the same value from its password,
    /// which the node does not know.
    package internal(set) var verifiedCredential: [UInt8]?
    /// The pool's privilege generation at the time the connection was opened.
    package internal(set) var privilegeGeneration: UInt64 = 0

    /// Whether the pool is unable to open another connection with this login.
    package var isIrreplaceable: Bool { relayedExchange != nil || isPasswordExpired }

    /// Recovers the password's SHA-1 from a relayed login and the account's `CREATE USER`, if possible, so that the
    /// pool can open more connections.
    mutating func recoverPasswordHash(by definition: String) -> [UInt8]? {
        guard let shown = relayedExchange, shown.plugin == NativePassword.plugin else { return nil }
        let candidates = NativePassword.storedHashes(in: definition).lazy.compactMap {
            NativePassword.recoverPasswordSHA1(shown.clientResponse, salt: shown.salt, hash: $0)
        }
        guard let hash: [UInt8] = shown.clientResponse.isEmpty ? [] : candidates.first else { return nil }
        relayedExchange = nil
        return hash
    }
}

/// An account's `MAX_USER_CONNECTIONS`, or the server's `max_user_connections`. A parked session has no connection, so
/// a node counts the sessions itself.
package struct ConnectionLimit: Sendable {
    /// The form is `user@host`.
    package let account: String
    package let sessionsMax: Int
    let isAccountsOwn: Bool

    /// The error of a server.
    package var refusal: DatabaseError {
        let user: Substring = account[..<(account.lastIndex(of: "@") ?? account.endIndex)]
        let message: String =
            isAccountsOwn
            ? "User '\(user)' has exceeded the 'max_user_connections' resource (current value: \(sessionsMax))"
            : "User \(user) already has more than 'max_user_connections' active connections"
        return DatabaseError(number: isAccountsOwn ? 1226 : 1203, state: "42000", message: Array(message.utf8))
    }
}
