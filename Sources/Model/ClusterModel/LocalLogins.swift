/// How a node matches a client on its own machine to an account.
///
/// Such a client counts as `localhost`, also over TCP. It counts as a loopback address only for a user who has no
/// account that `localhost` matches.
package enum LocalLogins {
    /// Returns the address as which a local client logs in, or nil for `localhost`.
    ///
    /// - Parameter hosts: the hosts of the user's accounts.
    package static func address(forHosts hosts: [String]) -> String? {
        guard !hosts.contains(where: ["localhost", "%", ""].contains) else { return nil }
        return hosts.contains { $0.hasPrefix("127.") } ? "127.0.0.1" : hosts.first { $0 == "::1" }
    }

    /// Describes the accounts that a server would choose for a local TCP client, and that a node does not.
    package static func warnings(for accounts: [(user: String, host: String)]) -> [(message: String, fix: String)] {
        accounts.compactMap { user, host in
            let hosts: [String] = accounts.filter { $0.user == user }.map(\.host)
            let chosen: String? = address(forHosts: hosts)
            guard host.hasPrefix("127.") && chosen == nil || host == "::1" && chosen != host else { return nil }
            let used: String = chosen ?? (hosts.contains("localhost") ? "localhost" : "%")
            return (
                "A client on a node's machine logs in as \(user)@\(used), and never as \(user)@\(host).",
                "Give both accounts the same password and privileges."
            )
        }
    }
}
