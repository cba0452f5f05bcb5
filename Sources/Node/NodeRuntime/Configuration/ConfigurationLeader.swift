import AdminAPI
import AdminService
import ClusterModel
import Consensus
import DataDirectory
import EventLoop
import Master
import NodeConfig
import NodeCore
import PeerProtocol
import PeerTransport

/// On the master: performs the actions of `ConfigurationWriter`.
@LoopActor final class ConfigurationLeader {
    typealias Done = @LoopActor (Result<AdminReply, ReplyError>) -> Void
    /// Passes a request to a member, which may be this node, with a timeout in milliseconds.
    typealias Relay = @LoopActor (AdminRequest, NodeID, Int, @escaping AdminHandler.Done) -> Void

    private struct Request {
        let change: ConfigChange
        let done: Done
        var objections: [NodeID: String] = [:]
    }

    private static let queuedMax: Int = 32
    private static let exchangeTimeoutMs: Int = 2000
    /// A check runs mariadbd. A member without a link is probably down, and delays a change only briefly.
    private static let checkTimeoutMs: Int = 10_000, unlinkedCheckTimeoutMs: Int = 1000

    private unowned let node: any NodeServices
    private let relay: Relay
    /// Nil unless this node leads.
    private var writer: ConfigurationWriter?
    private var requests: [Int: Request] = [:]
    private var requestCount: Int = 0

    init(_ node: any NodeServices, relay: @escaping Relay) {
        self.node = node
        self.relay = relay
        node.context.isConfigurationOnQuorum = { [self] in
            followRole()
            return writer?.isOnQuorum(of: context.membership.memberSet) ?? true
        }
        node.configuration.amendHistory = { [self] changes in amend { $0.recording(changes) } }
    }

    private var context: NodeContext { node.context }

    /// Call this several times a second, and when this node has become master.
    func tick() {
        let labels: [String: String?] = node.elections.isLeader ? context.unpublishedLabels : [:]
        amend { labels.isEmpty ? $0 : $0.setting(labels, author: "node") }
    }

    /// Whether this node leads, and has the latest document of any former master.
    var isReady: Bool {
        followRole()
        return writer?.isReady == true
    }

    /// Stores a record of the master's own. Call it again to retry.
    func publish(_ key: String, _ value: String?) {
        if context.clusterConfiguration[key] != value { amend { $0.setting([key: value], author: "node") } }
    }

    // MARK: Requests

    func change(_ change: ConfigChange, by author: String, done: @escaping Done) throws(ReplyError) {
        followRole()
        guard let queuedCount = writer?.queuedCount else {
            throw ReplyError(.notMaster, "nothing was changed, because node \(context.id) is not the master")
        }
        guard queuedCount < Self.queuedMax else {
            throw ReplyError(.badRequest, "nothing was changed, because too many changes are waiting")
        }
        var values: [String: String?] = change.values
        // Release 0.3.0 has stored each spelling of an option by itself.
        for key in context.clusterConfiguration.values.keys
        where values[key] == nil && values[ClusterKeys.normalized(key)] != nil {
            values[key] = .some(nil)
        }
        let record: [ClusterConfiguration.Change] = change.values.sorted { $0.key < $1.key }.compactMap { key, value in
            let former: String? = node.configuration.report[key]?.clusterValue ?? context.clusterConfiguration[key]
            let isHidden: Bool = ClusterKeys.isFile(key) || key == AlarmReceiver.key
            let shown: (String?) -> String? = {
                isHidden || isSecretOption(key, value: $0 ?? "") ? $0.map { _ in "(hidden)" } : $0
            }
            var command: String = change.isBackupAccess ? "backup enable" : value == nil ? "config unset" : "config set"
            if key == AlarmReceiver.key { command = value == nil ? "alarms disable" : "alarms enable" }
            return value == former || key == UpgradeRecord.key
                ? nil
                : ClusterConfiguration.Change(
                    time: .wallClock,
                    author: author,
                    command: command,
                    key: key,
                    value: shown(value),
                    formerValue: shown(former)
                )
        }
        requestCount += 1
        requests[requestCount] = Request(change: change, done: done)
        handle { [requestCount] in
            $0.propose(ConfigurationWriter.Proposal(id: requestCount, values: values, record: record), $1)
        }
    }

    /// Answers `PeerRequest.fetchConfiguration`. A member may publish only its own labels.
    func fetch(by member: NodeID, copy: ClusterConfiguration, labels: [String: String?]) -> PeerReply {
        guard !context.splitSide.excludes(member) else { return .failed }
        handle { $0.received(copy, from: member, $1) }
        let own: [String: String?] = labels.filter { key, value in
            [NodeEntry.site, .nonVoter].contains { $0.key(of: member) == key }
                && ClusterKeys.formProblem(of: key, value: value) == nil && context.clusterConfiguration[key] != value
        }
        if !own.isEmpty { amend { $0.setting(own, author: "node") } }
        return writer?.isReady == true ? .configuration(context.clusterConfiguration) : .failed
    }

    /// Takes the entries of `.config set`. Returns false unless this node is master and has stored them.
    func merge(_ entries: ClusterConfiguration) -> Bool {
        amend { $0.merging(entries) }
        return writer?.isReady == true && context.clusterConfiguration.merging(entries) == context.clusterConfiguration
    }

    // MARK: The machine

    private func amend(_ change: (ClusterConfiguration) -> ClusterConfiguration) { handle { $0.amend($1, change) } }

    private func followRole() {
        let epoch: Epoch? = node.elections.isLeader && context.membership.memberSet.isKnown ? node.elections.epoch : nil
        guard writer?.epoch != epoch else { return }
        let answers: [ConfigurationWriter.Action] = writer?.resign() ?? []
        writer = epoch.map { ConfigurationWriter(own: context.id, epoch: $0, document: context.clusterConfiguration) }
        for case .answer(let id, let outcome) in answers { answer(id, outcome) }
    }

    /// - Parameter epoch: the epoch of the request to which the event is the answer, if it is one.
    private func handle(
        in epoch: Epoch? = nil,
        _ event: (inout ConfigurationWriter, ConfigurationWriter.View) -> [ConfigurationWriter.Action]
    ) {
        followRole()
        guard var machine = writer, epoch == nil || machine.epoch == epoch else { return }
        let actions: [ConfigurationWriter.Action] = event(
            &machine,
            ConfigurationWriter.View(context.membership.memberSet, nowMs: EventLoop.nowMs())
        )
        writer = machine
        for action in actions { perform(action, in: machine.epoch) }
    }

    private func perform(_ action: ConfigurationWriter.Action, in epoch: Epoch) {
        switch action {
        case .read(let id): exchange(.readConfiguration(epoch: epoch), with: id, in: epoch)
        case .send(let id, let document): exchange(.storeConfiguration(document), with: id, in: epoch)
        case .check(let id, let proposal): check(proposal.id, on: id, in: epoch)
        case .store(let document):
            let isStored: Bool = (try? node.configuration.install(document)) != nil
            handle(in: epoch) { $0.storeEnded(succeeded: isStored, $1) }
        case .answer(let id, let outcome): answer(id, outcome)
        }
    }

    private func exchange(_ request: PeerRequest, with id: NodeID, in epoch: Epoch) {
        guard let member = context.membership.memberSet.member(id), !context.splitSide.excludes(id) else {
            return handle(in: epoch) { $0.answered(by: id, copy: nil, $1) }
        }
        PeerClient(context, id, node.elections.address(of: member).description).sendRequestAndClose(
            request,
            milliseconds: Self.exchangeTimeoutMs
        ) {
            [self] reply in
            handle(in: epoch) { $0.answered(by: id, copy: reply?.configuration, $1) }
        }
    }

    private func check(_ proposal: Int, on id: NodeID, in epoch: Epoch) {
        guard let change = requests[proposal]?.change else { return }
        let isLinked: Bool = id == context.id || node.roles.current.master?.slaves.profiles[id] != nil
        relay(.config(.check(change)), id, isLinked ? Self.checkTimeoutMs : Self.unlinkedCheckTimeoutMs) {
            [self] result in
            var verdict: ConfigurationWriter.Verdict = .accepts
            if case .failure(let error) = result {
                requests[proposal]?.objections[id] = error.messageText
                verdict = error.code == .node(.badRequest) ? .refuses : .abstains
            }
            handle(in: epoch) { $0.checked(by: id, proposal: proposal, verdict, $1) }
        }
    }

    /// Only an error with the code `notReady` leaves the outcome open.
    private func answer(_ proposal: Int, _ outcome: ConfigurationWriter.Outcome) {
        guard let request = requests.removeValue(forKey: proposal) else { return }
        func fail(_ code: ProtocolErrorCode, _ reason: String) {
            request.done(.failure(ReplyError(code, "nothing was changed, because \(reason)")))
        }
        switch outcome {
        case .stored(let revision): request.done(.success(.changed(revision: revision)))
        case .refused(let id): fail(.badRequest, "node \(id) refuses: \(request.objections[id] ?? "-")")
        case .noQuorum:
            let reasons: [String] = request.objections.sorted { $0.key < $1.key }.map { "\nNode \($0): \($1)" }
            fail(.noQuorum, "no majority of the voting nodes answers; see ddbnode status" + reasons.joined())
        case .notStoredLocally:
            fail(.badRequest, "the master cannot store it: \(request.objections[context.id] ?? "see its log")")
        case .tooLarge:
            fail(.badRequest, "the cluster's configuration would exceed \(ClusterConfiguration.bytesMax >> 10) KiB")
        case .deposed: fail(.notMaster, "node \(context.id) is no longer the master; see ddbnode status")
        case .unknown:
            request.done(
                .failure(ReplyError(.notReady, "the master has lost its majority while the nodes stored the change"))
            )
        }
    }
}
