import ClusterModel
import JSONCoding

/// A gateway as the master lists it.
package struct GatewayStatus: Equatable, Codable, Sendable {
    /// The gateway's host name, and its address as the master sees it.
    package var name: String, address: String
    /// Empty if the cluster has no secret.
    package var keyID: String
    package var version: String
    package var clientCount: Int

    package init(name: String, address: String, keyID: String, version: String, clientCount: Int) {
        self.name = name
        self.address = address
        self.keyID = keyID
        self.version = version
        self.clientCount = clientCount
    }

    /// New fields must be appended.
    package var row: [String?] { [name, address, keyID, version, "\(clientCount)"] }

    package init?(row: [String?]) {
        var fields: RowReader = RowReader(row)
        let name: String = fields.text()
        let address: String = fields.text()
        let keyID: String = fields.text()
        let version: String = fields.text()
        guard let clientCount: Int = fields.number() else { return nil }
        self.init(name: name, address: address, keyID: keyID, version: version, clientCount: clientCount)
    }

    func json(isForOperator: Bool) -> JSON {
        let common: [(String, JSON)] = [
            ("name", .text(name)), ("version", .text(version)), ("clients", .number(clientCount)),
        ]
        return .object(
            common + (isForOperator ? [("address", .text(address)), ("key", .text(keyID.isEmpty ? nil : keyID))] : [])
        )
    }
}
