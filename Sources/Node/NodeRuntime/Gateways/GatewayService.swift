import AdminAPI
import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import GatewayMachine
import JoinTokens
import LocalDatabase
import Monitoring
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import PeerTransport
import SessionMachine
import SessionRuntime
import TLS
import Telemetry

/// A node's side of the links from gateways. Every node tells them about the cluster, and the master admits them.
@LoopActor final class GatewayService {
    @LoopActor private final class Link {
        let channel: GatewayChannel
        let keyID: String?
        /// It is nil for a gateway on this machine, until `machineAddress` is known.
        var remoteAddress: String?
        var report: GatewayMessage.Report?
        var heardAtMs: Int = EventLoop.nowMs()
        var sentAtMs: Int = 0
        var sentHeartbeat: GatewayMessage.Heartbeat?
        var sentDescriptionCount: Int = 0
        var sentKey: GatewayKey?
        var settledEpoch: UInt64?

        init(_ channel: GatewayChannel) {
            self.channel = channel
            keyID = channel.channel.transport?.gatewayKeyID
            remoteAddress = PeerHost.remoteAddress(of: channel.channel.descriptor)
        }

        var address: String { remoteAddress ?? "local" }
    }

    private static let linksMax: Int = 2048
    private static let tickMs: Int = 20
    private static let heartbeatsPerElectionTimeout: Int = 5

    private static let retryMs: Int = 200
    private static let killTimeoutMs: Int = 2000
    private static let testTimeoutMs: Int = 25_000

    private unowned let node: any NodeServices
    private let database: DatabaseSupervisor
    private let isFirstStartPending: @LoopActor () -> Bool
    private var links: [Int: Link] = [:]
    private var lastNumber: Int = 0
    private var leases: GatewayLeases = GatewayLeases()
    /// The revoked keys, and the node's `roleChangeCount` when it read them. An earlier master may have added others
    /// since.
    private var revoked: (ids: Set<String>, roleChangeCount: Int)?
    private var isReadingRevoked: Bool = false
    private var isTickScheduled: Bool = false
    /// The messages that describe the cluster, and the number of times that they have changed.
    private var description: (messages: [GatewayMessage], count: Int) = ([], 0)
    private var pendingKills: [Int: (link: Int, done: @LoopActor (SessionKill.Outcome) -> Void)] = [:]
    private var pendingTests: [Int: (link: Int, done: @LoopActor (_ failure: String?) -> Void)] = [:]
    /// The latest gateways that have said that they stop. Any node may be the next master.
    private(set) var stoppedInstances: [String] = []

    init(_ node: any NodeServices, _ database: DatabaseSupervisor, isFirstStartPending: @escaping @LoopActor () -> Bool)
    {
        self.node = node
        self.database = database
        self.isFirstStartPending = isFirstStartPending
    }

    private var context: NodeContext { node.context }
    var silenceMsMax: Int {
        GatewayLeases.silenceMsMax(electionTimeoutMs: context.settings.failover.electionTimeoutMs)
    }

    /// Returns the gateways whose sessions may have held locks on an earlier master, by name and address.
    func claimants(in epoch: Epoch) -> [String: GracePeriod.Claimant] {
        var claimants: [String: GracePeriod.Claimant] = [:]
        for link in links.values {
            guard let report = link.report, let slot = report.slot else { continue }
            let name: String = "gateway \(slot) at \(link.address)"
            // A gateway may know this node under two addresses, and tells only one link.
            guard claimants[name] != .settled else { continue }
            let isAnnounced: Bool = link.channel.peerFeatures.contains(.lockClaims) || link.sentHeartbeat?.slot == nil
            claimants[name] = link.settledEpoch == epoch.rawValue ? .settled : isAnnounced ? .reclaiming : .unannounced
        }
        return claimants
    }

    /// Nil unless this node is a master that can admit gateways.
    var revokedKeys: Set<String>? {
        node.roles.isMaster && !context.isStopping && revoked?.roleChangeCount == node.roles.roleChangeCount
            ? revoked?.ids : nil
    }

    var statuses: [GatewayStatus] {
        var byInstance: [String: GatewayStatus] = [:]
        for link in links.values where link.sentHeartbeat?.slot != nil {
            guard let report = link.report else { continue }
            byInstance[report.instance] = GatewayStatus(
                name: report.name,
                address: link.address,
                keyID: link.keyID ?? "",
                version: report.version,
                clientCount: report.clientCount
            )
        }
        return byInstance.sorted { ($0.value.name, $0.key) < ($1.value.name, $1.key) }.map(\.value)
    }

    var sightings: [GatewayRoster.Sighting] {
        links.sorted { $0.key < $1.key }.compactMap { _, link in
            guard let report = link.report, link.sentHeartbeat?.slot != nil else { return nil }
            let entry: GatewayRoster.Entry = GatewayRoster.Entry(
                instance: report.instance,
                name: report.name,
                address: link.address,
                keyID: link.keyID ?? ""
            )
            return GatewayRoster.Sighting(entry, heardAtMs: link.heardAtMs)
        }
    }

    /// The number of linked gateways that have not been sent the key that follows from the current secret.
    var countAwaitingKey: Int {
        links.values.count { link in
            context.encryption.renewedGatewayKey(for: link.channel.channel).map { $0 != link.sentKey } ?? false
        }
    }

    /// The address at which the other members see a gateway on this machine, or nil if all are on loopback. With it, a
    /// login's host is the same on every master.
    private var machineAddress: String? {
        let hosts: [String] = context.membership.memberSet.members.filter { $0.id != context.id }.map(\.address.host)
        let addresses: [String] = hosts.flatMap {
            HostAddresses.isNumeric($0) ? [$0] : HostAddresses.shared.lastAddresses(of: $0)
        }
        return addresses.lazy.filter { !GatewayLogins.isLocal($0) }.compactMap(PeerHost.sourceAddress).first
    }

    // MARK: Links

    func accept(_ channel: Channel, version: Int, rest: [UInt8]) {
        guard version == GatewayMessage.version, links.count < Self.linksMax else {
            let reason: String =
                version == GatewayMessage.version
                ? "it has \(Self.linksMax) gateways already" : "its release is too old for this gateway"
            return refuse(channel, because: reason)
        }
        lastNumber += 1
        let link: Link = Link(GatewayChannel(channel) { [self, number = lastNumber] in handle($0, from: number) })
        links[lastNumber] = link
        channel.replaceHandler(to: link.channel)
        rest.withUnsafeBytes { link.channel.received($0) }
        if !isTickScheduled { tick() }
    }

    private func refuse(_ channel: Channel, because reason: String) {
        channel.write(Array("ERR BAD-REQUEST HY000 \(reason)\n".utf8))
        channel.closeWhenSent()
    }

    private func handle(_ event: GatewayChannel.Event, from number: Int) {
        guard let link = links[number] else { return }
        switch event {
        case .message(.report(let report)) where link.report == nil || report.instance == link.report?.instance:
            guard !context.encryption.isGatewayKeyExpired(link.channel.channel) else {
                return links.removeValue(forKey: number)?.channel.close() ?? ()
            }
            link.report = report
            link.remoteAddress = link.remoteAddress ?? machineAddress
            link.heardAtMs = EventLoop.nowMs()
            if link.sentHeartbeat?.slot != nil { _ = renewLease(of: link) }
            guard let key = context.encryption.renewedGatewayKey(for: link.channel.channel), key != link.sentKey else {
                return
            }
            link.sentKey = key
            link.channel.send(.renewedKey(key.text))
        case .message(.killed(let request, let outcome)) where pendingKills[request]?.link == number:
            pendingKills.removeValue(forKey: request)?.done(outcome)
        case .message(.lockClaimsSettled(let epoch)): link.settledEpoch = epoch
        case .message(.stopping):
            guard let instance = link.report?.instance, !stoppedInstances.contains(instance) else { return }
            stoppedInstances = stoppedInstances.suffix(Self.linksMax) + [instance]
        case .message(.alarmTested(let request, let failure)) where pendingTests[request]?.link == number:
            pendingTests.removeValue(forKey: request)?.done(failure)
        case .message: break
        case .earlyRelease:
            links[number] = nil
            refuse(link.channel.channel, because: "the gateway's release is too old: upgrade it to 0.4.0 or later")
        case .refused, .closed: links[number] = nil
        }
    }

    /// The timer runs only while there are gateways.
    private func tick() {
        let nowMs: Int = EventLoop.nowMs()
        endSessions(of: leases.expire(olderThanMs: silenceMsMax, nowMs: nowMs))
        readRevokedKeysIfDue()
        let revokedKeys: Set<String>? = revokedKeys
        let isAdmitting: Bool = revokedKeys != nil && node.splitResponder.exclusionError == nil
        let messages: [GatewayMessage] = describeCluster(isAdmitting: isAdmitting)
        if messages != description.messages { description = (messages, description.count + 1) }
        let heartbeat: GatewayMessage.Heartbeat = GatewayMessage.Heartbeat(
            epoch: node.elections.epoch.rawValue,
            knowsMaster: node.elections.leader != nil && node.roles.masterAddress != nil,
            electionTimeoutMs: context.settings.failover.electionTimeoutMs
        )
        for (number, link) in links {
            let isRevoked: Bool = GatewayLeases.isRevoked(link.keyID, revokedKeys ?? [])
            if isRevoked { link.channel.send(.revoked) }
            if isRevoked || nowMs - link.heardAtMs > silenceMsMax {
                links.removeValue(forKey: number)?.channel.close()
            } else if link.report != nil {
                send(heartbeat, on: link, isAdmitting: isAdmitting, nowMs: nowMs)
            }
        }
        isTickScheduled = !links.isEmpty || !leases.byInstance.isEmpty
        if isTickScheduled { context.loop.after(milliseconds: Self.tickMs) { [self] in tick() } }
    }

    private func describeCluster(isAdmitting: Bool) -> [GatewayMessage] {
        let members: [String: NodeAddress] = Dictionary(
            context.membership.memberSet.members.map { ($0.uuid, $0.address) }
        ) { $1 }
        let defaults: GatewayMessage = .defaults(
            version: database.version,
            replay: context.settings.failover.replay.rawValue,
            variables: node.clientAccess.defaultVariables
        )
        let undone: WriterID? = context.directory.state.undonePromotion
        let split: Split? = context.membership.list.split
        var standing: GatewayMessage.Standing = GatewayMessage.Standing(
            uuid: context.directory.state.uuid,
            promotion: split.flatMap {
                $0.id == undone ? nil : GatewayMessage.Promotion(id: $0.id.serverID, atUnixMs: $0.beganAtUnixMs)
            },
            undonePromotionID: undone?.serverID,
            removed: Set(context.membership.removedMembers.map(\.uuid))
        )
        standing.mayGiveWay = split?.isFinal == false && !context.membership.list.excludedMembers.isEmpty
        standing.servesSinceUnixMs = node.splitResponder.servesSinceUnixMs
        standing.isImporting = node.importKeeper.phase.refusesWrites
        standing.trouble = context.probe.healthProblem.map { "\($0.memberState)" }
        let alarms: GatewayMessage = .alarms(
            receiver: node.monitor.speaker.receiver,
            delayMs: context.settings.events.alarmDelayMs
        )
        return [.members(cluster: context.settings.cluster.name, addresses: members), .standing(standing)]
            + (isAdmitting ? [defaults, alarms] : [])
    }

    private func send(_ common: GatewayMessage.Heartbeat, on link: Link, isAdmitting: Bool, nowMs: Int) {
        var heartbeat: GatewayMessage.Heartbeat = common
        if isAdmitting { heartbeat.slot = link.sentHeartbeat?.slot ?? renewLease(of: link) }
        if heartbeat.slot != nil { heartbeat.definitions = node.clients.sharedState.definitionsClock.version.rawValue }
        if heartbeat.slot != nil, link.sentHeartbeat?.slot == nil { context.gracePeriod.replaysAdvanced(by: 0) }
        let intervalMs: Int = min(
            MasterLocator.reportIntervalMs,
            isAdmitting ? common.electionTimeoutMs / Self.heartbeatsPerElectionTimeout : .max
        )
        if link.sentDescriptionCount != description.count {
            for message in description.messages { link.channel.send(message) }
        }
        link.sentDescriptionCount = description.count
        guard heartbeat != link.sentHeartbeat || nowMs - link.sentAtMs >= intervalMs else { return }
        link.sentHeartbeat = heartbeat
        link.sentAtMs = nowMs
        link.channel.send(.heartbeat(heartbeat))
    }

    func announceDefinitions() {
        for link in links.values {
            guard let last = link.sentHeartbeat, last.slot != nil, node.roles.isMaster else { continue }
            send(last, on: link, isAdmitting: true, nowMs: EventLoop.nowMs())
        }
    }

    // MARK: Admission

    private func renewLease(of link: Link) -> UInt32? {
        guard let report = link.report, let revokedKeys, !GatewayLeases.isRevoked(link.keyID, revokedKeys) else {
            return nil
        }
        let links: [Int: Link] = links
        let slot: UInt32? = leases.renew(
            report.instance,
            keyID: link.keyID,
            wanted: report.slot,
            claimed: Set(links.values.compactMap { $0.report?.slot }),
            start: .random(in: 0 ... .max),
            nowMs: link.heardAtMs
        )
        guard let slot else { return nil }
        node.clients.sharedState.setAdmission(
            AdmittedGateway(
                instance: report.instance,
                name: report.name,
                slot: slot,
                keyID: link.keyID,
                address: link.remoteAddress
            ),
            of: report.instance
        )
        return slot
    }

    private func endSessions(of instances: [String]) {
        guard !instances.isEmpty else { return }
        for instance in instances { node.clients.sharedState.setAdmission(nil, of: instance) }
        node.clients.broadcast { [ended = Set(instances)] in $0.closeSessions(ofGateways: ended) }
    }

    func readRevokedKeysIfDue() {
        let count: Int = node.roles.roleChangeCount
        guard node.roles.isMaster, database.isServing, !isFirstStartPending(), revoked?.roleChangeCount != count,
            !isReadingRevoked
        else { return }
        isReadingRevoked = true
        database.globals.readRevokedKeys { [self] ids in
            guard let ids else {
                return _ = context.loop.after(milliseconds: Self.retryMs) { [self] in isReadingRevoked = false }
            }
            isReadingRevoked = false
            revoked = (ids, count)
            endSessions(of: leases.revoke(ids))
        }
    }

    /// `done` receives nil once a quorum has stored the revocation.
    func revokeKey(_ id: String, done: @escaping @LoopActor (ReplyError?) -> Void) throws(ReplyError) {
        guard JoinToken.gatewayKeyIDLengths.contains(id.count) else {
            throw ReplyError(.badRequest, "\(id) is not the ID of a key or of a token")
        }
        guard node.roles.isMaster else {
            throw ReplyError(.notMaster, "only the master revokes keys; it is at \(node.roles.masterDescription)")
        }
        guard database.settingsDuty == .master else {
            throw ReplyError(.notReady, "the master can't write now; see .status")
        }
        database.globals.revokeKey(id) { [self] error in
            revoked?.ids.insert(id)
            endSessions(of: leases.revoke([id]))
            done(error)
        }
    }

    // MARK: Requests

    /// Has each admitted gateway send a test alarm. `done` gets a failure or an empty text for each that has tried.
    func testAlarms(_ receiver: AlarmReceiver?, done: @escaping @LoopActor ([String: String]) -> Void) {
        var outcomes: [String: String] = [:]
        var awaited: Set<String> = []
        for (number, link) in links where link.sentHeartbeat?.slot != nil && link.channel.peerFeatures.contains(.alarms)
        {
            guard let report = link.report, awaited.insert(report.instance).inserted else { continue }
            lastNumber += 1
            let request: Int = lastNumber
            let ended: @LoopActor (String?) -> Void = { failure in
                let name: String = "gateway \(report.name) at \(link.address)"
                if failure != nil, outcomes[name, default: ""].isEmpty { outcomes[name] = failure }
                awaited.remove(report.instance)
                if awaited.isEmpty { done(outcomes) }
            }
            pendingTests[request] = (number, ended)
            link.channel.send(.testAlarm(request: request, receiver: receiver))
            context.loop.after(milliseconds: Self.testTimeoutMs) { [self] in
                pendingTests.removeValue(forKey: request)?.done("it does not answer")
            }
        }
        if awaited.isEmpty { done([:]) }
    }

    func perform(_ kill: SessionKill, done: @escaping @LoopActor @Sendable (SessionKill.Outcome) -> Void) {
        guard let (number, link) = links.first(where: { $0.value.sentHeartbeat?.slot == kill.targetGatewaySlot }) else {
            return done(revokedKeys == nil && !links.isEmpty ? .unanswered : .unknown)
        }
        lastNumber += 1
        let request: Int = lastNumber
        pendingKills[request] = (number, done)
        link.channel.send(.kill(request: request, kill: kill))
        context.loop.after(milliseconds: Self.killTimeoutMs) { [self] in
            pendingKills.removeValue(forKey: request)?.done(.unanswered)
        }
    }
}
