package import ClusterModel

/// The name of an import request.
package enum ImportAction: String, Sendable {
    case check, start, status, verify, recopy, cutover, abort, revert, finish, allow
}

/// The server to import, with its credentials.
package struct ImportSource: Equatable, Codable, Sendable {
    package let address: NodeAddress
    package let user: String
    package var password: String
    /// The PEM text of the CAs by which the server's certificate is verified. It is empty if that is not verified.
    package var trustedCAs: String = ""

    package init(address: NodeAddress, user: String, password: String) {
        self.address = address
        self.user = user
        self.password = password
    }

    /// Parses `mysql://user@host[:port]`. Returns nil if the text is malformed or contains a password.
    package init?(url: String) {
        guard let match = url.wholeMatch(of: /(?:mysql|mariadb):\/\/([^:\/]+)@([^@\/]+)\/?/),
            let address = NodeAddress(String(match.2)) ?? NodeAddress(match.2 + ":3306")
        else { return nil }
        self.init(address: address, user: String(match.1), password: "")
    }
}

/// An operator's choices for a cutover.
package struct CutoverOptions: Equatable, Codable, Sendable {
    /// Whether the source follows the cluster afterwards.
    package var reverse: Bool
    /// The names of differences that do not fail the cutover.
    package var accepted: [String]
    /// Whether the operator makes the source read-only, after the comparison.
    package var waitsForReadOnly: Bool

    package init(reverse: Bool, accepted: [String] = [], waitsForReadOnly: Bool = false) {
        self.reverse = reverse
        self.accepted = accepted
        self.waitsForReadOnly = waitsForReadOnly
    }
}

/// An operator's request about the import of a running server.
package enum ImportRequest: Equatable, Codable, Sendable {
    case check(ImportSource)
    case start(ImportSource)
    case status
    /// The report shows the ID once this comparison is complete.
    case verify(id: String, accepted: [String])
    case recopy(QualifiedName)
    case cutover(CutoverOptions)
    case abort
    case revert
    case finish(force: Bool)
    /// Serves `ddbnode gateway allow`, with or without an import.
    /// With `reportsNoChange`, the reply has `ImportFinding.noChange` if every copy was up to date.
    case allow(accounts: [String], addresses: [String], reportsNoChange: Bool? = nil)

    package var action: ImportAction {
        switch self {
        case .check: .check
        case .start: .start
        case .status: .status
        case .verify: .verify
        case .recopy: .recopy
        case .cutover: .cutover
        case .abort: .abort
        case .revert: .revert
        case .finish: .finish
        case .allow: .allow
        }
    }

}
