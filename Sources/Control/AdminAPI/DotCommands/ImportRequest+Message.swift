import ClusterModel

extension ImportRequest {
    /// Returns nil if the action needs a source or a table, and the message names none.
    init?(_ action: ImportAction, message: some StringProtocol) {
        let fields: [String: String] = HexRows.fields(in: message)
        let accepted: [String] = HexRows.decode(fields["accepted"] ?? "")?.first ?? []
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
}
