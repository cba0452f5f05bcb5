import Digests
import MariaDBConnector
import NodeCore

/// The authentication data of all database accounts with one user name, whatever their hosts.
struct AccountEntries {
    /// The stored password hashes. From the matching hash and a client's challenge response, the node derives a credential to log in as that client.
    let hashes: [[UInt8]]
    let wantsTLS: Bool

    /// - Parameter definitions: the JSON values of `mysql.global_priv.Priv`.
    init(_ definitions: [String]) {
        hashes = definitions.flatMap(NativePassword.hashes)
        // An `ssl_type` of 0 means that TLS is not required.
        wantsTLS = definitions.contains { $0.contains(#""ssl_type":"#) && !$0.contains(#""ssl_type":0"#) }
    }
}

/// Caches the `AccountEntries` of users who logged in recently.
struct AccountCache {
    private static let usersMax = 1000

    private var known: [String: AccountEntries] = [:]
    /// The value of the privilege change counter when the entries were cached. They are invalid once the counter changes.
    private var age: UInt64 = 0

    func find(_ user: String, age: UInt64) -> AccountEntries? { age == self.age ? known[user] : nil }

    mutating func note(_ entries: AccountEntries, of user: String, age: UInt64) {
        if age != self.age || known.count >= Self.usersMax { (known, self.age) = ([:], age) }
        known[user] = entries
    }
}
