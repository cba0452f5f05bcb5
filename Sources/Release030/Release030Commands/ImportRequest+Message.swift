import AdminAPI
import ClusterModel

extension ImportRequest {
    /// Returns nil if the action needs a source or a table, and the message names none.
    init?(_ action: ImportAction, message: some StringProtocol) {
        let fields: [String: String] = CommandMessage.fields(in: message)
        let accepted: [String] = CommandMessage.decode(fields["accepted"] ?? "")?.first ?? []
        switch action {
        case .check, .start:
            guard let address = NodeAddress(fields["address"] ?? fields["verified_address"] ?? ""),
                let user = fields["user"]
            else { return nil }
            var source: ImportSource = ImportSource(address: address, user: user, password: fields["password"] ?? "")
            source.trustedCAs = fields["ca"] ?? ""
            self = action == .check ? .check(source) : .start(source)
        case .status: self = .status
        case .verify: self = .verify(id: fields["id"] ?? "-", accepted: accepted)
        case .recopy:
            guard let database = fields["database"], let table = fields["table"] else { return nil }
            self = .recopy(QualifiedName(database: database, table: table))
        case .cutover:
            self = .cutover(
                CutoverOptions(
                    reverse: fields["reverse"] == "true",
                    accepted: accepted,
                    waitsForReadOnly: fields["wait"] == "true"
                )
            )
        case .allow: return nil
        case .abort: self = .abort
        case .revert: self = .revert
        case .finish: self = .finish(force: fields["force"] == "true")
        }
    }

    var message: String {
        func encoded(_ names: [String]) -> String? { names.isEmpty ? nil : CommandMessage.encode([names]) }
        switch self {
        case .check(let source), .start(let source):
            let trustedCAs: String? = source.trustedCAs.isEmpty ? nil : source.trustedCAs
            return CommandMessage.encode(fields: [
                trustedCAs == nil ? "address" : "verified_address": "\(source.address)", "user": source.user,
                "password": source.password, "ca": trustedCAs,
            ])
        case .verify(let id, let accepted):
            return CommandMessage.encode(fields: ["id": id, "accepted": encoded(accepted)])
        case .recopy(let name): return CommandMessage.encode(fields: ["database": name.database, "table": name.table])
        case .cutover(let options):
            return CommandMessage.encode(fields: [
                "reverse": "\(options.reverse)", "accepted": encoded(options.accepted),
                "wait": options.waitsForReadOnly ? "true" : nil,
            ])
        case .finish(let force): return CommandMessage.encode(fields: ["force": "\(force)"])
        case .status, .abort, .revert, .allow: return ""
        }
    }
}
