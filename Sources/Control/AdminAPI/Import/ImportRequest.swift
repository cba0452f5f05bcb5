package import ClusterModel

/// The word after `.import`.
package enum ImportAction: String, Sendable {
    case check, start, status, verify, recopy, cutover, abort, revert, finish
}

/// The server to import, with its credentials.
package struct ImportSource: Equatable, Sendable {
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
package struct CutoverOptions: Equatable, Sendable {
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
package enum ImportRequest: Equatable, Sendable {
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

    /// Returns nil if the action needs a source or a table, and the message names none.
    package init?(_ action: ImportAction, message: some StringProtocol) {
        let fields: [String: String] = CommandMessage.fields(in: message)
        let accepted: [String] = CommandMessage.decode(fields["accepted"] ?? "")?.first ?? []
        switch action {
        case .check, .start:
            guard let address = NodeAddress(fields["address"] ?? fields["verified_address"] ?? ""), let user = fields["user"] else { return nil }
            var source: ImportSource = ImportSource(address: address, user: user, password: fields["password"] ?? "")
            source.trustedCAs = fields["ca"] ?? ""
            self = action == .check ? .check(source) : .start(source)
        case .status: self = .status
        case .verify: self = .verify(id: fields["id"] ?? "-", accepted: accepted)
        case .recopy:
            guard let database = fields["database"], let table = fields["table"] else { return nil }
            self = .recopy(QualifiedName(database: database, table: table))
        case .cutover:
            self = .cutover(CutoverOptions(reverse: fields["reverse"] == "true", accepted: accepted, waitsForReadOnly: fields["wait"] == "true"))
        case .abort: self = .abort
        case .revert: self = .revert
        case .finish: self = .finish(force: fields["force"] == "true")
        }
    }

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
        }
    }

    package var command: AdminCommand { .importing(action, message: message) }

    var message: String {
        func encoded(_ names: [String]) -> String? { names.isEmpty ? nil : CommandMessage.encode([names]) }
        switch self {
        case .check(let source), .start(let source):
            // Release 0.2.0 would ignore the CAs. It refuses a request without the field `address`.
            let trustedCAs: String? = source.trustedCAs.isEmpty ? nil : source.trustedCAs
            return CommandMessage.encode(fields: [
                trustedCAs == nil ? "address" : "verified_address": "\(source.address)", "user": source.user, "password": source.password,
                "ca": trustedCAs,
            ])
        case .verify(let id, let accepted): return CommandMessage.encode(fields: ["id": id, "accepted": encoded(accepted)])
        case .recopy(let name): return CommandMessage.encode(fields: ["database": name.database, "table": name.table])
        case .cutover(let options):
            return CommandMessage.encode(fields: [
                "reverse": "\(options.reverse)", "accepted": encoded(options.accepted), "wait": options.waitsForReadOnly ? "true" : nil,
            ])
        case .finish(let force): return CommandMessage.encode(fields: ["force": "\(force)"])
        case .status, .abort, .revert: return ""
        }
    }
}
