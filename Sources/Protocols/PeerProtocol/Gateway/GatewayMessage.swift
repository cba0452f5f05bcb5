package import ClusterModel

/// A message on the link between a gateway and a node, which begins with `.gateway-link <version>`.
///
/// It is a MariaDB packet with JSON. The receiver ignores unknown messages and fields.
package enum GatewayMessage: Equatable, Codable, Sendable {
    /// A gateway describes itself at once, and then every second.
    package struct Report: Equatable, Codable, Sendable {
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
    package struct Heartbeat: Equatable, Codable, Sendable {
        package var epoch: UInt64
        /// Whether the node knows the master of that epoch.
        package var knowsMaster: Bool
        package var electionTimeoutMs: Int
        /// Nil unless the node is master and has admitted the gateway.
        package var slot: UInt32?
        /// The master's `DefinitionsVersion`.
        package var definitions: UInt64?

        package init(epoch: UInt64, knowsMaster: Bool, electionTimeoutMs: Int, slot: UInt32? = nil) {
            self.epoch = epoch
            self.knowsMaster = knowsMaster
            self.electionTimeoutMs = electionTimeoutMs
            self.slot = slot
        }
    }

    /// A node's place in its cluster's history. It precedes the node's heartbeats.
    package struct Standing: Equatable, Codable, Sendable {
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
        /// Whether the cluster refuses writes because of an import.
        package var isImporting: Bool?

        package init(
            uuid: String,
            promotion: Promotion? = nil,
            undonePromotionID: UInt32? = nil,
            removed: Set<String> = []
        ) {
            self.uuid = uuid
            self.promotion = promotion
            self.undonePromotionID = undonePromotionID
            self.removed = removed
        }
    }

    package struct Promotion: Equatable, Codable, Sendable {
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

    /// Each side begins with this message.
    case features([Feature])
    case report(Report)
    case standing(Standing)
    case killed(request: Int, outcome: SessionKill.Outcome)
    case heartbeat(Heartbeat)
    /// The addresses of the members, by the UUIDs of their data directories.
    case members(cluster: String, addresses: [String: NodeAddress])
    /// The master's database version, its `failover.replay`, and the variables with which its sessions begin.
    case defaults(version: String, replay: String, variables: [String: String])
    case kill(request: Int, kill: SessionKill)
    /// The gateway's key under the cluster's new secret.
    case renewedKey(String)
    case revoked
    /// The gateway's sessions have claimed their locks on the master of this epoch, or have given up.
    case lockClaimsSettled(epoch: UInt64)
    /// The gateway stops in order.
    case stopping
    /// The cluster's receiver and the master's `events.alarmDelayMs`, which a gateway keeps.
    case alarms(receiver: AlarmReceiver?, delayMs: Int)
    case testAlarm(request: Int, receiver: AlarmReceiver?)
    /// The failure is empty after a success, and nil if the gateway has nothing to send a test to.
    case alarmTested(request: Int, failure: String?)

    package static let version: Int = 1
    package static let bytesMax: Int = 128 << 10

    /// Returns the message with its values in range. Operators see its texts in their terminals, and a gateway is not
    /// trusted.
    package var sanitized: GatewayMessage {
        func word(_ text: String) -> String {
            String(
                decoding: text.utf8.prefix(64).map { (0x21...0x7e).contains($0) ? $0 : UInt8(ascii: "_") },
                as: UTF8.self
            )
        }
        func slot(_ slot: UInt32?) -> UInt32? { slot.flatMap { $0 < SessionID.gatewaySlotCount ? $0 : nil } }
        switch self {
        case .report(let sent):
            let count: Int = Int(UInt32(exactly: sent.clientCount) ?? 0)
            return .report(
                Report(
                    instance: word(sent.instance),
                    name: word(sent.name),
                    version: word(sent.version),
                    slot: slot(sent.slot),
                    clientCount: count
                )
            )
        case .standing(var standing):
            standing.trouble = standing.trouble.map(word)
            return .standing(standing)
        case .heartbeat(var heartbeat):
            heartbeat.slot = slot(heartbeat.slot)
            heartbeat.electionTimeoutMs = Int(UInt32(clamping: heartbeat.electionTimeoutMs))
            return .heartbeat(heartbeat)
        case .members(let cluster, let addresses): return .members(cluster: word(cluster), addresses: addresses)
        case .alarmTested(let request, let failure):
            let words: [String]? = failure?.split(separator: " ").prefix(50).map { word(String($0)) }
            return .alarmTested(request: request, failure: words?.joined(separator: " "))
        case .features, .killed, .defaults, .kill, .renewedKey, .revoked, .lockClaimsSettled, .stopping, .alarms,
            .testAlarm:
            return self
        }
    }
}
