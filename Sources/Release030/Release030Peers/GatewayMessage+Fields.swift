import ClusterModel
import MySQLProtocol
package import PeerProtocol

/// Release 0.3.0 sends length-encoded texts, of which the first is the message's name.
extension GatewayMessage {
    /// Nil if release 0.3.0 has no such message.
    package var releasedPayload: [UInt8]? {
        func text(_ slot: UInt32?) -> String { slot.map { "\($0)" } ?? "" }
        let fields: [String]
        switch self {
        case .features, .standing: return nil
        case .report(let report):
            fields = [
                "report", report.instance, report.name, report.version, text(report.slot), "\(report.clientCount)",
            ]
        case .killed(let request, let outcome): fields = ["killed", "\(request)", outcome.rawValue]
        case .heartbeat(let beat):
            fields = [
                "heartbeat", "\(beat.epoch)", "\(beat.knowsMaster)", "\(beat.electionTimeoutMs)", text(beat.slot),
            ]
        case .members(let cluster, let members):
            fields = ["members", cluster] + members.flatMap { [$0.key, $0.value.description] }
        case .defaults(let version, let replay, let variables):
            fields = ["defaults", version, replay] + variables.flatMap { [$0.key, $0.value] }
        case .kill(let request, let kill):
            fields = [
                "kill", "\(request)", "\(kill.targetConnectionID)", "\(kill.killsQueryOnly)",
                kill.restrictedToUser.map { "=" + $0 } ?? "",
            ]
        case .renewedKey(let key): fields = ["key", key]
        case .revoked: fields = ["revoked"]
        }
        return fields.reduce(into: []) { $0.append(lengthEncoded: Array($1.utf8)) }
    }

    /// Returns nil for a message that is unknown or malformed.
    package init?(releasedPayload payload: UnsafeRawBufferPointer) {
        var reader: PayloadReader = PayloadReader(payload)
        var fields: [String] = []
        while !reader.unreadBytes.isEmpty {
            guard let field = try? reader.lengthEncodedString() else { return nil }
            fields.append(String(decoding: field, as: UTF8.self))
        }
        func pairs(from start: Int) -> [String: String] {
            Dictionary(stride(from: start, to: fields.count - 1, by: 2).map { (fields[$0], fields[$0 + 1]) }) {
                first,
                _ in first
            }
        }
        switch (fields.first, fields.count) {
        case ("report", 6...):
            self = .report(
                Report(
                    instance: fields[1],
                    name: fields[2],
                    version: fields[3],
                    slot: UInt32(fields[4]),
                    clientCount: Int(fields[5]) ?? 0
                )
            )
        case ("killed", 3...):
            guard let request = Int(fields[1]) else { return nil }
            self = .killed(request: request, outcome: SessionKill.Outcome(rawValue: fields[2]) ?? .unanswered)
        case ("heartbeat", 5...):
            guard let epoch = UInt64(fields[1]), let timeoutMs = Int(fields[3]) else { return nil }
            self = .heartbeat(
                Heartbeat(
                    epoch: epoch,
                    knowsMaster: fields[2] == "true",
                    electionTimeoutMs: timeoutMs,
                    slot: UInt32(fields[4])
                )
            )
        case ("members", 2...):
            self = .members(cluster: fields[1], addresses: pairs(from: 2).compactMapValues { NodeAddress($0) })
        case ("defaults", 3...): self = .defaults(version: fields[1], replay: fields[2], variables: pairs(from: 3))
        case ("kill", 5...):
            guard let request = Int(fields[1]), let id = UInt32(fields[2]) else { return nil }
            let user: String? = fields[4].isEmpty ? nil : String(decoding: fields[4].utf8.dropFirst(), as: UTF8.self)
            self = .kill(request: request, kill: SessionKill(id, isQuery: fields[3] == "true", by: user))
        case ("key", 2...): self = .renewedKey(fields[1])
        case ("revoked", _): self = .revoked
        default: return nil
        }
    }
}
