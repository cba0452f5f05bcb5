import MySQLProtocol

// Until it has its peer's features, release 0.4.0 sends length-encoded texts, of which the first is the message's name.
// Only a gateway's `report` and a node's `revoked` can come that early.

extension GatewayMessage {
    /// Returns nil for a message that is unknown or malformed.
    package init?(openingPayload payload: UnsafeRawBufferPointer) {
        var reader: PayloadReader = PayloadReader(payload)
        var fields: [String] = []
        while !reader.unreadBytes.isEmpty {
            guard let field = try? reader.lengthEncodedString() else { return nil }
            fields.append(String(decoding: field, as: UTF8.self))
        }
        switch fields.first {
        case "report" where fields.count >= 6:
            self = .report(
                Report(
                    instance: fields[1],
                    name: fields[2],
                    version: fields[3],
                    slot: UInt32(fields[4]),
                    clientCount: Int(fields[5]) ?? 0
                )
            )
        case "revoked": self = .revoked
        default: return nil
        }
    }
}

extension GatewayMessage.Report {
    /// A node of release 0.3.0 answers only a report in this form, and its answer shows the gateway that it is too old.
    package var openingPayload: [UInt8] {
        let slotText: String = slot.map { "\($0)" } ?? ""
        let fields: [String] = ["report", instance, name, version, slotText, "\(clientCount)"]
        return fields.reduce(into: []) { $0.append(lengthEncoded: Array($1.utf8)) }
    }
}
