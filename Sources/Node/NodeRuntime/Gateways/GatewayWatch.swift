import ClusterModel
import EventLoop
import GatewayMachine
import JSONCoding
import NodeConfig
import NodeCore
import NodeLogging
import Telemetry

/// On the master: keeps the `GatewayRoster` in the cluster's configuration, and reports the gateways that are missing.
@LoopActor final class GatewayWatch {
    private static let listedMax: Int = 5

    private unowned let node: any NodeServices
    private let gateways: GatewayService
    private let configuration: ConfigurationLeader
    /// It is nil unless this node is a master that admits gateways.
    private var roster: GatewayRoster?

    init(_ node: any NodeServices, _ gateways: GatewayService, _ configuration: ConfigurationLeader) {
        self.node = node
        self.gateways = gateways
        self.configuration = configuration
    }

    var problems: [HealthProblem] {
        let missing: [GatewayRoster.Entry] = roster?.missing ?? []
        let vanished: [HealthProblem] = missing.filter { !$0.wasLast }.prefix(Self.listedMax).map {
            let advice: String = "Start it, or run ddbnode gateway dismiss \($0.name) if you have retired it."
            return HealthProblem(
                .gatewayMissing,
                "The \($0.title) has vanished, so its application may be down. \(advice)"
            )
        }
        return vanished
            + missing.filter(\.wasLast).map {
                let advice: String = "Start it, or run ddbnode gateway dismiss \($0.name) if none is needed."
                return HealthProblem(.noGateway, "The last \($0.title) has stopped. \(advice)")
            }
    }

    /// Call this about once a second.
    func tick() {
        // The service reads them by itself only while a gateway has a link.
        if expectsGateways { gateways.readRevokedKeysIfDue() }
        guard let revoked = gateways.revokedKeys, configuration.isReady else { return roster = nil }
        let nowMs: Int = EventLoop.nowMs()
        var current: GatewayRoster = roster ?? GatewayRoster(storedEntries, nowMs: nowMs)
        let events: [GatewayRoster.Event] = current.update(
            gateways.sightings,
            stopped: Set(gateways.stoppedInstances),
            patienceMs: gateways.silenceMsMax,
            nowMs: nowMs
        )
        current.remove { GatewayLeases.isRevoked($0.keyID, revoked) }
        roster = current
        for event in events { record(event) }
        publish()
    }

    /// Returns the number of gateways that were missing.
    func dismiss(_ word: String?) throws(ReplyError) -> Int {
        guard roster != nil || expectsGateways else { return 0 }
        guard let count = roster?.dismiss(word) else {
            throw ReplyError(.notReady, "this node is no master that serves; see ddbnode status")
        }
        publish()
        return count
    }

    private var expectsGateways: Bool { node.context.clusterConfiguration[ClusterKeys.knownGateways] != nil }

    private var storedEntries: [GatewayRoster.Entry] {
        node.context.clusterConfiguration[ClusterKeys.knownGateways].flatMap { JSON.decode($0.utf8) } ?? []
    }

    private func publish() {
        guard let entries = roster?.entries else { return }
        configuration.publish(ClusterKeys.knownGateways, entries.isEmpty ? nil : JSON.line(entries))
    }

    private func record(_ event: GatewayRoster.Event) {
        let log: NodeLog = node.context.log
        switch event {
        case .vanished(let entry): log.logAndAudit("a gateway has vanished", ["gateway": entry.title], as: .warning)
        case .returned(let entry): log.logAndAudit("a gateway is back", ["gateway": entry.title])
        case .stopped(let entry): log.logAndAudit("a gateway has stopped", ["gateway": entry.title])
        }
    }
}

extension GatewayRoster.Entry {
    fileprivate var title: String { "gateway \(name)" + (address == "local" ? "" : " at \(address)") }
}
