package import ClusterModel
import MySQLProtocol

/// A message on the link between a gateway and a node, which begins with `.gateway-link <version>`.
///
/// It is a MariaDB packet of length-encoded texts, and the first is its name. The receiver ignores unknown messages and additional fields.
package enum GatewayMessage: Equatable, Sendable {
    /// A gateway describes itself at once, and then every second.
    package struct Report: Equatable, Sendable {
        /// A random hexadecimal name for one run of the gateway.
        package var instance: String
        package var name: String, version: String
        /// The slot of its sessions' IDs, once a master has granted one.
        package var slot: UInt32?
        package var clientCount: Int

        package init(instance: String, name: String, version: String, slot: UInt32?, clientCount: Int) {
            self.instance = instance
            self.name = name
            self.version = version
            self.slot = slot
            self.clientCount = clientCount
        }
    }

    /// A node sends this whenever it changes, and at least five times in an election timeout while it is master.
    package struct Heartbeat: Equatable, Sendable {
        package var epoch: UInt64
        /// Whether the node knows the master of that epoch.
        package var knowsMaster: Bool
        package var electionTimeoutMs: Int
        /// Nil unless the node is master and has admitted the gateway.
        package var slot: UInt32?

        package init(epoch: UInt64, knowsMaster: Bool, electionTimeoutMs: Int, slot: UInt32? = nil) {
            self.epoch = epoch
            self.knowsMaster = knowsMaster
            self.electionTimeoutMs = electionTimeoutMs
            self.slot = slot
        }
    }

    /// A node's place in its cluster's history. It precedes the node's heartbeats, except in release 0.3.0.
    package struct Standing: Equatable, Sendable {
        package var uuid: String
        /// The last forced promotion in the past of the node's side.
        package var promotion: Promotion?
        /// The `Promotion.id` of the last forced promotion that the node has left, because it lost.
        package var undonePromotionID: UInt32?
        /// The UUIDs of the removed nodes.
        package var removed: Set<String>
        /// Whether `promotion` can still lose to a master that it has excluded.
        package var mayGiveWay: Bool = false
        /// The time since which the node has served as master without a break, on its own clock.
        package var servesSinceUnixMs: Int?
        /// The state of a master whose database cannot work.
        package var trouble: String?

        package init(uuid: String, promotion: Promotion? = nil, undonePromotionID: UInt32? = nil, removed: Set<String> = []) {
            self.uuid = uuid
            self.promotion = promotion
            self.undonePromotionID = undonePromotionID
            self.removed = removed
        }
    }

    package struct Promotion: Equatable, Sendable {
        package let id: UInt32
        package let atUnixMs: Int

        package init(id: UInt32, atUnixMs: Int) {
            self.id = id
            self.atUnixMs = atUnixMs
        }

        package var text: String { "\(id)@\(atUnixMs)" }

        package init?(text: some StringProtocol) {
            let words: [String] = text.split(separator: "@").map { String($0) }
            guard words.count == 2, let id = UInt32(words[0]), let atUnixMs = Int(words[1]) else { return nil }
            self.init(id: id, atUnixMs: atUnixMs)
        }
    }

    case report(Report)
    case standing(Standing)
    case killed(request: Int, SessionKill.Outcome)
    case heartbeat(Heartbeat)
    /// The addresses of the members, by the UUIDs of their data directories.
    case members(cluster: String, [String: NodeAddress])
    /// The master's database version, its `failover.replay`, and the variables with which its sessions begin.
    case defaults(version: String, replay: String, [String: String])
    case kill(request: Int, SessionKill)
    /// The gateway's key under the cluster's new secret.
    case renewedKey(String)
    case revoked

    package static let version: Int = 1
    package static let bytesMax: Int = 128 << 10

    private var fields: [String] {
        switch self {
        case .report(let report): ["report", report.instance, report.name, report.version, Self.text(report.slot), "\(report.clientCount)"]
        case .standing(let own):
            ["standing", own.uuid, own.promotion?.text ?? "", Self.text(own.undonePromotionID), own.removed.sorted().joined(separator: " ")]
                + ["\(own.mayGiveWay)", own.servesSinceUnixMs.map { "\($0)" } ?? "", own.trouble ?? ""]
        case .killed(let request, let outcome): ["killed", "\(request)", outcome.rawValue]
        case .heartbeat(let beat): ["heartbeat", "\(beat.epoch)", "\(beat.knowsMaster)", "\(beat.electionTimeoutMs)", Self.text(beat.slot)]
        case .members(let cluster, let members): ["members", cluster] + members.flatMap { [$0.key, $0.value.description] }
        case .defaults(let version, let replay, let variables): ["defaults", version, replay] + variables.flatMap { [$0.key, $0.value] }
        case .kill(let request, let kill):
            ["kill", "\(request)", "\(kill.targetConnectionID)", "\(kill.killsQueryOnly)", kill.restrictedToUser.map { "=" + $0 } ?? ""]
        case .renewedKey(let key): ["key", key]
        case .revoked: ["revoked"]
        }
    }

    private static func text(_ slot: UInt32?) -> String { slot.map { "\($0)" } ?? "" }

    package func encode(into output: inout [UInt8]) {
        var sequence: UInt8 = 0
        PacketWriter.frame(sequence: &sequence, into: &output) { frame in for field in fields { frame.append(text: field) } }
    }

    /// Returns nil for a message that is unknown or malformed.
    package init?(_ payload: UnsafeRawBufferPointer) {
        var reader: PayloadReader = PayloadReader(payload)
        var fields: [String] = []
        while !reader.unreadBytes.isEmpty {
            guard let field = try? reader.lengthEncodedText() else { return nil }
            fields.append(field)
        }
        guard let message = Self.parse(fields) else { return nil }
        self = message
    }

    private static func parse(_ fields: [String]) -> GatewayMessage? {
        func slot(_ index: Int) -> UInt32? { UInt32(fields[index]).flatMap { $0 < SessionID.gatewaySlotCount ? $0 : nil } }
        func pairs(from start: Int) -> [String: String] {
            Dictionary(stride(from: start, to: fields.count - 1, by: 2).map { (fields[$0], fields[$0 + 1]) }) { first, _ in first }
        }
        switch (fields.first, fields.count) {
        case ("report", 6...):
            let count: Int = Int(UInt32(fields[5]) ?? 0)
            return .report(Report(instance: word(fields[1]), name: word(fields[2]), version: word(fields[3]), slot: slot(4), clientCount: count))
        case ("standing", 8...):
            let removed: Set<String> = Set(fields[4].split(separator: " ").map(String.init))
            var standing: Standing = Standing(
                uuid: fields[1], promotion: Promotion(text: fields[2]), undonePromotionID: UInt32(fields[3]), removed: removed)
            (standing.mayGiveWay, standing.servesSinceUnixMs) = (fields[5] == "true", Int(fields[6]))
            standing.trouble = fields[7].isEmpty ? nil : word(fields[7])
            return .standing(standing)
        case ("killed", 3...): return Int(fields[1]).map { .killed(request: $0, SessionKill.Outcome(rawValue: fields[2]) ?? .unanswered) }
        case ("heartbeat", 5...):
            guard let epoch = UInt64(fields[1]), let timeoutMs = UInt32(fields[3]) else { return nil }
            return .heartbeat(Heartbeat(epoch: epoch, knowsMaster: fields[2] == "true", electionTimeoutMs: Int(timeoutMs), slot: slot(4)))
        case ("members", 2...): return .members(cluster: word(fields[1]), pairs(from: 2).compactMapValues { NodeAddress($0) })
        case ("defaults", 3...): return .defaults(version: fields[1], replay: fields[2], pairs(from: 3))
        case ("kill", 5...):
            guard let request = Int(fields[1]), let id = UInt32(fields[2]) else { return nil }
            let user: String? = fields[4].isEmpty ? nil : String(decoding: fields[4].utf8.dropFirst(), as: UTF8.self)
            return .kill(request: request, SessionKill(id, isQuery: fields[3] == "true", by: user))
        case ("key", 2...): return .renewedKey(fields[1])
        case ("revoked", _): return .revoked
        default: return nil
        }
    }

    /// Operators see these texts in their terminals, and a gateway is not trusted.
    private static func word(_ text: String) -> String {
        String(decoding: text.utf8.prefix(64).map { (0x21...0x7e).contains($0) ? $0 : UInt8(ascii: "_") }, as: UTF8.self)
    }
}
