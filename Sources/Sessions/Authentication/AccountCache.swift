import ClusterModel
import MariaDBConnector

/// The authentication data of all database accounts with one user name, whatever their hosts.
struct AccountEntries {
    /// The stored password hashes. From the matching hash and a client's challenge response, the node derives a
    /// credential to log in as that client.
    let passwordHashes: [[UInt8]]
    let requiresTLS: Bool
    /// The address as which a client on this machine logs in, or nil for `localhost`.
    let loopbackAddress: String?

    /// - Parameter definitions: the JSON values of `mysql.global_priv.Priv`.
    init(_ definitions: [String], hosts: [String]) {
        loopbackAddress = LocalLogins.address(forHosts: hosts)
        passwordHashes = definitions.flatMap(NativePassword.storedHashes)
        // An `ssl_type` of 0 means that TLS is not required.
        requiresTLS = definitions.contains { $0.contains(#""ssl_type":"#) && !$0.contains(#""ssl_type":0"#) }
    }
}

/// Caches the `AccountEntries` of users who logged in recently.
struct AccountCache {
    private static let usersMax = 1000

    private var entriesByUser: [String: AccountEntries] = [:]
    /// The value of the privilege change counter when the entries were cached. They are invalid once the counter
    /// changes.
    private var privilegeGeneration: UInt64 = 0

    func cachedEntries(_ user: String, age: UInt64) -> AccountEntries? {
        age == self.privilegeGeneration ? entriesByUser[user] : nil
    }

    mutating func store(_ entries: AccountEntries, of user: String, age: UInt64) {
        if age != self.privilegeGeneration || entriesByUser.count >= Self.usersMax {
            entriesByUser = [:]
            self.privilegeGeneration = age
        }
        entriesByUser[user] = entries
    }
}
