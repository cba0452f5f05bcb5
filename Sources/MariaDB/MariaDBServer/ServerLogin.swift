import ClusterModel

/// A server's address and the credentials to log in with.
package struct ServerLogin: Sendable {
    package enum Address: Sendable {
        case socket(String)
        case tcp(host: String, port: UInt16)
    }

    let address: Address
    let user: String
    package var password: String

    package init(_ address: Address, user: String, password: String) {
        self.address = address
        self.user = user
        self.password = password
    }

    /// Returns an option file for MariaDB's programs. On a command line, the password would be visible to every local
    /// user.
    func optionFileText() throws(MariaDBServerError) -> String {
        let endpoint: [(String, String)] =
            switch address {
            case .socket(let path): [("socket", path), ("protocol", "socket")]
            case .tcp(let host, let port): [("host", host), ("port", "\(port)"), ("protocol", "tcp")]
            }
        // From MariaDB 11.4 on, these programs otherwise refuse a server without TLS, which the node's own connections
        // accept.
        var lines = "loose-ssl-verify-server-cert=0\n"
        for (name, value) in endpoint + [("user", user), ("password", password)] {
            guard ServerPaths.isSafeSingleLine(value) || value.isEmpty else {
                throw .unwritable(what: "the address or account of the database")
            }
            lines += "\(name)=\(Quoting.stringLiteral(value, in: "\""))\n"
        }
        return ["mariadb-backup", "mariadb-dump", "client"].map { "[\($0)]\n\(lines)" }.joined()
    }
}
