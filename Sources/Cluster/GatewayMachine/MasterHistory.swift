import PeerProtocol

/// The latest master that a gateway has heard of. The gateway follows no earlier one, even after its own restart.
///
/// The sides of a forced promotion count epochs independently, so masters are ordered by their side's last forced
/// promotion, and then by epoch.
package struct MasterHistory: Equatable, Sendable {
    /// What a node says about itself and its cluster.
    struct Statement {
        let standing: GatewayMessage.Standing
        let heartbeat: GatewayMessage.Heartbeat
        let members: Set<String>
    }

    private var promotion: GatewayMessage.Promotion?
    private var epoch: UInt64 = 0
    /// The forced promotion that has lost. Some nodes of its side may not know that yet.
    private var undonePromotionID: UInt32?
    /// The UUIDs of that master's members. They tell its cluster from one that was set up in its place.
    private var members: Set<String> = []
    private var removed: Set<String> = []

    package init() {}

    func concerns(_ node: Statement) -> Bool { !members.isDisjoint(with: node.members) }

    /// Returns the reason why the node's master cannot be the present one, as a phrase that follows the node's address.
    func objection(to node: Statement) -> String? {
        guard concerns(node) else { return nil }
        if removed.contains(node.standing.uuid) { return "was removed from the cluster" }
        if let id = node.standing.promotion?.id, id == undonePromotionID {
            return "belongs to a forced promotion that has lost"
        }
        if time(node.standing.promotion) < time(promotion) { return "was excluded by a forced promotion" }
        return node.standing.promotion == promotion && node.heartbeat.epoch < epoch
            ? "has not heard of the master of epoch \(epoch)" : nil
    }

    /// Another cluster replaces the known one only if the gateway follows its master.
    mutating func record(_ node: Statement, isFollowed: Bool) {
        if !concerns(node) {
            guard isFollowed || members.isEmpty else { return }
            self = MasterHistory()
        }
        if let id = promotion?.id, id == node.standing.undonePromotionID {
            promotion = nil
            epoch = 0
            undonePromotionID = id
        }
        guard node.heartbeat.knowsMaster, objection(to: node) == nil else { return }
        let isLater: Bool = node.standing.promotion != promotion || node.heartbeat.epoch > epoch
        guard isLater || isFollowed else { return }
        promotion = node.standing.promotion
        epoch = node.heartbeat.epoch
        members = node.members
        removed = node.standing.removed
    }

    private func time(_ promotion: GatewayMessage.Promotion?) -> Int { promotion?.atUnixMs ?? -1 }

    // MARK: Text

    package var text: String {
        let lines: [[String]] = [
            ["epoch", "\(epoch)"], ["promotion", promotion?.text ?? "-"],
            ["undone", undonePromotionID.map { "\($0)" } ?? "-"], ["members"] + members.sorted(),
            ["removed"] + removed.sorted(),
        ]
        return lines.map { $0.joined(separator: " ") + "\n" }.joined()
    }

    package init(text: String) {
        for line in text.split(separator: "\n") {
            let words: [String] = line.split(separator: " ").map(String.init)
            switch (words.first, words.last) {
            case ("epoch", let value?): epoch = UInt64(value) ?? 0
            case ("promotion", let value?): promotion = GatewayMessage.Promotion(text: value)
            case ("undone", let value?): undonePromotionID = UInt32(value)
            case ("members", _): members = Set(words.dropFirst())
            case ("removed", _): removed = Set(words.dropFirst())
            default: continue
            }
        }
    }
}
