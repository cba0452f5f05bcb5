import AdminAPI
import AdminService
import Authentication
import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import GatewayMachine
import Glibc
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import SessionMachine
import SessionRuntime
import StatementGate
import SystemIO
import TLS
import Telemetry
import TextFrontEnd

/// A running gateway. It follows the cluster over a link to every member, and tells its sessions where the master is.
@LoopActor final class Gateway {
    /// What a node has last said on its present link.
    private struct Description {
        var cluster: String?
        var members: [String: NodeAddress]?
        var standing: GatewayMessage.Standing?
        var defaults: GatewayMessage?
        var alarms: (receiver: AlarmReceiver?, delayMs: Int)?
    }

    private static let tickMs: Int = 50

    private let loop: EventLoop
    private let log: NodeLog
    private let threads: ClientThreads
    let encryption: Encryption = Encryption(nil, isRequired: false)
    private(set) lazy var clients: ClientLoops = ClientLoops(
        loop,
        log,
        SharedClientState(encryption, outputBytes: settings.limits.totalOutputBytesMax, loops: threads.clientLoopCount),
        on: threads,
        host: self,
        admin: self
    ) { [unowned self] in facts }
    var settings: NodeSettings
    var keys: [GatewayKey] = [] { didSet { encryption.setGatewayKeys(keys) } }
    var endpoints: EndpointVariables = EndpointVariables()
    var own: GatewayFacts
    var isStopping: Bool = false

    private var members: KnownMembers
    private var addressBook: AddressBook
    private var links: [NodeAddress: MemberLink] = [:]
    private var locator: MasterLocator
    private var historyFile: MasterHistoryFile
    private var descriptions: [NodeAddress: Description] = [:]
    private var appliedDefaults: GatewayMessage?
    private var master: NodeAddress?
    private var databaseVersion: String = ""
    private var mastersReplay: ReplayScope = .all
    private var electionTimeoutMs: Int = 1000
    private var masterHeardMs: Int = 0, formerMasterHeardMs: Int = 0
    private var lastReportMs: Int = 0
    private var lastLoggedReason: String?
    private var claimExpiry: ClaimExpiry = ClaimExpiry()
    private let directory: String
    private lazy var alarms: GatewayAlarms = GatewayAlarms(loop, directory: directory, log: log) { [unowned self] in
        settings
    }

    init(
        _ loop: EventLoop,
        _ threads: ClientThreads,
        _ settings: NodeSettings,
        directory: String,
        instance: String,
        log: NodeLog
    ) {
        self.loop = loop
        self.threads = threads
        self.settings = settings
        self.log = log
        self.directory = directory
        own = GatewayFacts(instance: instance)
        addressBook = AddressBook(loop, directory: directory, log: log)
        historyFile = MasterHistoryFile(loop, directory: directory, log: log)
        locator = MasterLocator(historyFile.history)
        members = KnownMembers(
            loop,
            directory: directory,
            seeds: (settings.masterAddress.map { [$0] } ?? []) + settings.peers,
            log: log
        )
    }

    var facts: NodeFacts {
        var facts: NodeFacts = NodeFacts(settings, id: .unassigned, uuid: "", address: "the port of a node")
        // The master decides whether a login needs a password.
        facts.settings.authentication = .accounts
        facts.settings.failover.electionTimeoutMs = electionTimeoutMs
        if mastersReplay == .off || settings.failover.replay == .all { facts.settings.failover.replay = mastersReplay }
        facts.gateway = own
        facts.gateway?.reachableNodeCount = locator.reachableCount
        facts.gateway?.isFormerMasterReplaced = locator.isFormerMasterReplaced
        facts.masterAddress = master
        facts.formerMasterHeardMs = formerMasterHeardMs
        facts.noMasterReason = master == nil ? locator.noMasterReason : ""
        facts.hasServedClients = !locator.isRevoked
        facts.isStopping = isStopping
        facts.databaseVersion = databaseVersion
        facts.endpoints = endpoints
        return facts
    }

    var healthProblem: String? { servingProblem ?? ownProblems.first?.text }

    /// These leave out the master's trouble, of which the master speaks.
    private var ownProblems: [HealthProblem] {
        HealthProblem.list([
            (master == nil ? .noMaster : .resources, own.isDraining ? nil : facts.gatewayProblem),
            (.hungLoop, clients.sharedState.watchdog.healthProblem), (.resources, clients.sharedState.shortageMessage),
            (.logFile, historyFile.healthProblem), (.credentials, keyFileProblem), (.delivery, alarms.healthProblem),
        ])
    }

    /// Besides a reason not to send clients here, this can be a problem that another gateway would have too.
    private var servingProblem: String? {
        let trouble: String? = master.flatMap { descriptions[$0]?.standing?.trouble }
        return facts.gatewayProblem ?? clients.sharedState.watchdog.healthProblem ?? clients.sharedState.shortageMessage
            ?? trouble.map {
                "The master is in the state \($0), so statements may wait or fail: run ddbnode status on a node."
            }
    }

    private var keyFileProblem: String? {
        guard let path = settings.gateway.keyFile, let key = keys.first else { return nil }
        let stored: String = String(decoding: (try? SecretFile.read(path).bytes) ?? [], as: UTF8.self)
        guard !stored.split(whereSeparator: \.isWhitespace).contains(key.text[...]) else { return nil }
        return "A restart may cut this gateway off, because \(path) lacks the key with which it runs. "
            + "Reload a new key, or fetch one with ddbnode join --gateway --force."
    }

    private var report: GatewayMessage.Report {
        GatewayMessage.Report(
            instance: own.instance,
            name: ProcessEnvironment.hostName,
            version: DDBVersion.text,
            slot: own.slot,
            clientCount: clients.sharedState.slots.clientCount
        )
    }

    func start() {
        lastReportMs = EventLoop.nowMs()
        updateLinks()
        tick()
    }

    /// Each tick counts as its nominal time, so that a gateway that was paused does not take its links for silent.
    private func tick() {
        for address in locator.timePassed(milliseconds: Self.tickMs) {
            links[address]?.restart(because: "does not answer")
        }
        followMaster()
        let nowMs: Int = EventLoop.nowMs()
        // The network may only have stalled, so requests wait for their master as long as they would wait for another.
        let patienceMs: Int = max(
            electionTimeoutMs,
            locator.isFormerMasterReplaced ? 0 : settings.failover.clientWaitForMasterMs
        )
        if master == nil, nowMs - masterHeardMs >= patienceMs { clients.broadcast { $0.masterFellSilent() } }
        if nowMs - lastReportMs >= MasterLocator.reportIntervalMs {
            sendReport()
            logMissingMaster()
            checkNewSessions()
            checkAlarms()
            addressBook.tick(hosts: Set(links.keys.map(\.host)))
            log.flushSuppressedLines()
        }
        loop.after(milliseconds: Self.tickMs) { [self] in tick() }
    }

    private func checkAlarms() {
        if let node = master.flatMap({ descriptions[$0] }), let cluster = node.cluster, let named = node.alarms {
            alarms.masterNamed(named.receiver, delayMs: named.delayMs, cluster: cluster)
        }
        if !own.isDraining { alarms.check(ownProblems) }
    }

    /// Tells the nodes that the end of this gateway is no failure.
    func announceStop() { for link in links.values { link.send(.stopping) } }

    private func sendReport() {
        lastReportMs = EventLoop.nowMs()
        let report: GatewayMessage.Report = report
        for link in links.values { link.send(.report(report)) }
    }

    /// The links were opened long ago, so they do not show whether a new connection can be.
    private func checkNewSessions() {
        // A session needs one descriptor for its client and one for the master.
        let descriptors: [Int32] = (0..<2).map { _ in open("/dev/null", O_RDONLY | O_CLOEXEC) }
        if descriptors.contains(where: {
            $0 < 0 ? errno == EMFILE || errno == ENFILE : DescriptorReserve.isReserved($0)
        }) {
            clients.reportShortage(of: .descriptors)
        }
        for descriptor in descriptors where descriptor >= 0 { close(descriptor) }
        let obstacle: String? =
            clients.sharedState.lacksDescriptors
            ? "this gateway has no descriptor left; raise its open-files limit" : clients.sharedState.dialFailure
        guard obstacle != own.sessionObstacle else { return }
        own.sessionObstacle = obstacle
        clients.nodeChanged()
    }

    private func logMissingMaster() {
        let reason: String? = master == nil ? locator.noMasterReason : nil
        if let reason, reason != lastLoggedReason { log.warning("the gateway has no master", ["why": reason]) }
        lastLoggedReason = reason
    }

    // MARK: Links

    private func updateLinks() {
        let wanted: Set<NodeAddress> = members.addresses.union(master.map { [$0] } ?? [])
        for address in links.keys where !wanted.contains(address) {
            links.removeValue(forKey: address)?.stop()
            descriptions[address] = nil
            locator.linkEnded(address, reason: nil)
        }
        for address in wanted where links[address] == nil {
            links[address] = MemberLink(loop, address, encryption, report: { [unowned self] in report }) {
                [unowned self] in handle($0, from: address)
            }
            links[address]?.start()
        }
    }

    private func handle(_ event: MemberLink.Event, from address: NodeAddress) {
        switch event {
        case .dialed: locator.dialed(address)
        case .message(let message): handle(message, from: address)
        case .ended(let reason):
            checkClaimExpiry()
            if address == master, reason == MemberLink.closedByNode { claimExpiry.masterEnded() }
            descriptions[address] = nil
            locator.linkEnded(address, reason: reason)
        }
        followMaster()
    }

    private func handle(_ message: GatewayMessage, from address: NodeAddress) {
        switch message {
        case .members(let cluster, let list):
            guard !list.isEmpty else { return }
            guard !keys.isEmpty || cluster == settings.cluster.name && members.matches(list, from: address) else {
                return links[address]?.restart(because: "belongs to another cluster, named \(cluster)") ?? ()
            }
            descriptions[address, default: Description()].members = list
            descriptions[address]?.cluster = cluster
            members.record(list, isFromMaster: address == master)
            updateLinks()
        case .standing(let standing): descriptions[address, default: Description()].standing = standing
        case .defaults: descriptions[address, default: Description()].defaults = message
        case .heartbeat(let heartbeat):
            // A node that has not joined a cluster yet has no list.
            guard let node = descriptions[address], let list = node.members, let standing = node.standing else {
                return locator.dialed(address)
            }
            locator.received(heartbeat, standing, members: Set(list.keys), from: address)
            followMaster()
            guard address == master else { return }
            masterHeardMs = EventLoop.nowMs()
            claimExpiry.masterHeard(nowMs: masterHeardMs)
            if let version = heartbeat.definitions {
                clients.sharedState.preparedAnswers.observe(DefinitionsVersion(rawValue: version))
            }
        case .kill(let request, let kill):
            clients.perform(kill) { [weak link = links[address]] in link?.send(.killed(request: request, outcome: $0)) }
        case .renewedKey(let text):
            if let key = GatewayKey(text: text), !keys.isEmpty, !keys.contains(key) { adopt(key) }
        case .revoked:
            locator.keyRevoked()
            links[address]?.restart(because: "has revoked the key")
        case .alarms(let receiver, let delayMs):
            descriptions[address, default: Description()].alarms = (receiver, min(max(1000, delayMs), 3_600_000))
        case .testAlarm(let request, let receiver):
            alarms.test(receiver) { [weak link = links[address]] in
                link?.send(.alarmTested(request: request, failure: $0))
            }
        case .features, .report, .killed, .lockClaimsSettled, .stopping, .alarmTested: break
        }
    }

    /// The former key stays, for the nodes that do not have the new secret yet.
    private func adopt(_ key: GatewayKey) {
        keys = [key] + keys.prefix(1)
        let advice: String =
            """
            the cluster has a new secret, and the renewed key is not stored; replace the key before the gateway's next \
            start
            """
        guard let path = settings.gateway.keyFile else { return log.warning(advice) }
        do throws(SystemError) {
            try TextFile.replace(path, with: keys.map(\.text).joined(separator: " ") + "\n")
        } catch {
            return log.warning(advice, ["error": "\(error)"])
        }
        log.notice("the gateway's key was renewed")
    }

    // MARK: The master

    private func checkClaimExpiry() {
        // The master counts from the last report that it has received.
        let limitMs: Int =
            GatewayLeases.silenceMsMax(electionTimeoutMs: electionTimeoutMs) - MasterLocator.reportIntervalMs * 3 / 2
        if claimExpiry.takeExpiry(afterMs: limitMs, nowMs: EventLoop.nowMs()) {
            clients.broadcast { $0.forfeitLocks() }
        }
    }

    private func followMaster() {
        checkClaimExpiry()
        if locator.isFormerMasterReplaced { claimExpiry.masterEnded() }
        if locator.history != historyFile.history { clients.nodeChanged() }
        historyFile.store(locator.history)
        if let heartbeat = locator.mastersHeartbeat, let address = locator.master {
            electionTimeoutMs = heartbeat.electionTimeoutMs
            apply(descriptions[address]?.defaults)
            if own.slot != heartbeat.slot { take(heartbeat.slot) }
        }
        guard locator.master != master else { return }
        if master != nil { formerMasterHeardMs = masterHeardMs }
        master = locator.master
        clients.sharedState.recordDial(failure: nil)
        clients.nodeChanged()
        // A master that hands over still answers on its connections, so they stay until its successor is known.
        guard let master else { return }
        log.notice("forwarding to the master", ["master": "\(master)"])
        clients.broadcast { $0.masterChanged() }
        if let epoch = locator.mastersHeartbeat?.epoch {
            clients.whenClaimsSettled { [weak link = links[master]] in link?.send(.lockClaimsSettled(epoch: epoch)) }
        }
        if let list = descriptions[master]?.members { members.record(list, isFromMaster: true) }
        updateLinks()
    }

    /// Every member learns the slot at once, so that the next master grants the same.
    private func take(_ slot: UInt32?) {
        if own.slot != nil {
            log.warning("the clients are disconnected, because another gateway has the IDs of their sessions")
            clients.broadcast { $0.closeAllSessions() }
        }
        own.slot = slot
        sendReport()
    }

    private func apply(_ message: GatewayMessage?) {
        guard case .defaults(let version, let replay, let variables)? = message, message != appliedDefaults else {
            return
        }
        appliedDefaults = message
        databaseVersion = version
        mastersReplay = ReplayScope(rawValue: replay) ?? .off
        clients.broadcast { $0.useMastersDefaults(variables) }
    }
}

extension Gateway: SessionHost, AdminHandler {
    var sessionDelegate: (any SessionDelegate)? { nil }

    func publishFacts() { clients.publishNow() }

    func perform(_ command: AdminCommand, for sender: AdminSender, done: @escaping Done) {
        guard command == .status else { return done(.failure(.gatewayHasNoDatabase)) }
        checkNewSessions()
        let health: Health = healthProblem.map { .problem($0) } ?? .healthy("this gateway forwards to the master.")
        let fields: [StatusField] = [
            StatusField("role", "gateway"), StatusField("cluster", settings.cluster.name),
            StatusField("master", facts.masterDescription), StatusField("key", keys.first?.id ?? "-"),
            StatusField("version", DDBVersion.text),
            StatusField("clients", max(0, clients.sharedState.slots.clientCount - 1)),
            StatusField("health", value: .health(health)), StatusField("serving", servingProblem == nil ? "yes" : "no"),
            StatusField(
                "importing",
                master.flatMap { descriptions[$0]?.standing?.isImporting }.map { $0 ? "yes" : "no" } ?? "-"
            ),
        ]
        done(.success(.status(fields)))
    }
}
