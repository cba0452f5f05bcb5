import Digests
import MariaDBConnector
import NodeCore

/// What the database's list of accounts says of those of one name, whatever their hosts.
struct AccountEntries {
    /// Of their passwords: with one, and a client's answer to a salt, the node can log in as that client.
    let hashes: [[UInt8]]
    /// One of them may log in by TLS alone.
    let wantsTLS: Bool

    /// - Parameter definitions: of `mysql.global_priv`, JSON.
    init(_ definitions: [String]) {
        hashes = definitions.flatMap(NativePassword.hashes)
        // 0: nothing is wanted.
        wantsTLS = definitions.contains { $0.contains(#""ssl_type":"#) && !$0.contains(#""ssl_type":0"#) }
    }
}

/// The same of those who logged in lately.
struct AccountCache {
    private static let usersMax = 1000

    private var known: [String: AccountEntries] = [:]
    /// Accounts have changed since, where the age is another one.
    private var age: UInt64 = 0

    func find(_ user: String, age: UInt64) -> AccountEntries? { age == self.age ? known[user] : nil }

    mutating func note(_ entries: AccountEntries, of user: String, age: UInt64) {
        if age != self.age || known.count >= Self.usersMax { (known, self.age) = ([:], age) }
        known[user] = entries
    }
}
