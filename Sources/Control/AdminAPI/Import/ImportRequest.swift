package import ClusterModel

/// The word after `.import`.
package enum ImportAction: String, Sendable {
    case check, start, status, cutover, abort, revert, finish
}

/// The server to import, with its credentials.
package struct ImportSource: Equatable, Sendable {
    package let address: NodeAddress
    package let user: String
    package var password: String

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

/// An operator's request about the import of a running server.
package enum ImportRequest: Equatable, Sendable {
    case check(ImportSource)
    case start(ImportSource)
    case status
    case cutover(reverse: Bool)
    case abort
    case revert
    case finish(force: Bool)

    /// Returns nil if the action needs a source, and the message names none.
    package init?(_ action: ImportAction, message: some StringProtocol) {
        let fields: [String: String] = CommandMessage.fields(in: message)
        switch action {
        case .check, .start:
            guard let address = NodeAddress(fields["address"] ?? ""), let user = fields["user"] else { return nil }
            let source: ImportSource = ImportSource(address: address, user: user, password: fields["password"] ?? "")
            self = action == .check ? .check(source) : .start(source)
        case .status: self = .status
        case .cutover: self = .cutover(reverse: fields["reverse"] == "true")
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
        case .cutover: .cutover
        case .abort: .abort
        case .revert: .revert
        case .finish: .finish
        }
    }

    package var command: AdminCommand { .importing(action, message: message) }

    var message: String {
        switch self {
        case .check(let source), .start(let source):
            CommandMessage.encode(fields: ["address": "\(source.address)", "user": source.user, "password": source.password])
        case .cutover(let reverse): CommandMessage.encode(fields: ["reverse": "\(reverse)"])
        case .finish(let force): CommandMessage.encode(fields: ["force": "\(force)"])
        case .status, .abort, .revert: ""
        }
    }
}
