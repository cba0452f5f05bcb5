import AdminAPI
import AdminService
import ByteCoding
import ClusterModel
import DataDirectory
import Digests
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging
import SystemIO

/// Knows the phase of an import on every node, and runs its worker while this node is master.
@LoopActor final class ImportKeeper {
    private static let requestsMax: Int = 8
    private static let requestTimeoutMs: Int = 80_000

    private let context: NodeContext
    private let duty: @LoopActor () -> GlobalVariablesKeeper.Duty
    private let mysqlAddress: @LoopActor () -> NodeAddress?
    private let changed: @LoopActor () -> Void
    private(set) var phase: ImportPhase = .none { didSet { if phase != oldValue { changed() } } }
    private var problem: String?
    private var worker: ImportProcess?
    /// This number tells a worker's messages from those of its predecessors.
    private var workerCount: Int = 0
    private var requests: [Int: (timer: TimerID, done: AdminHandler.Done)] = [:]
    private var requestCount: Int = 0
    private var lastRequestMs: Int = 0
    private var readAtPosition: Position?

    init(
        _ context: NodeContext,
        duty: @escaping @LoopActor () -> GlobalVariablesKeeper.Duty,
        mysqlAddress: @escaping @LoopActor () -> NodeAddress?,
        changed: @escaping @LoopActor () -> Void
    ) {
        self.context = context
        self.duty = duty
        self.mysqlAddress = mysqlAddress
        self.changed = changed
    }

    var writeRefusal: ReplyError? {
        guard phase.refusesWrites else { return nil }
        let advice =
            phase == .reverting || phase == .reverted
            ? "write to the old server" : "they belong on the source until ddbnode import cutover"
        return ReplyError(.nodeOwned, "the cluster refuses writes, because an import is \(phase.rawValue); \(advice)")
    }

    var healthProblem: String? {
        worker == nil || !phase.isActive ? nil : problem.map { "The import has a problem: \($0)." }
    }

    /// Called once a second, and when this node begins to serve.
    func tick() {
        let isIdle = !phase.isActive && requests.isEmpty && EventLoop.nowMs() - lastRequestMs > 5000
        if duty() != .master || isIdle { stopWorker() } else if worker == nil, phase.isActive { try? startWorker() }
        if duty() != .none, readAtPosition != context.appliedPosition.value { readPhase() }
    }

    /// While a worker runs, it reports the phase itself.
    func readPhase() {
        guard worker == nil, context.database.isPrivate else { return }
        readAtPosition = context.appliedPosition.value
        context.database.contents.readImportPhase { [self] result in
            guard case .success(let name) = result else { return readAtPosition = nil }
            if worker == nil { phase = name.flatMap(ImportPhase.init) ?? .none }
        }
    }

    /// The worker's writes bypass the sessions, so a switchover or a shutdown cannot hold them back.
    func stopWorker() {
        guard let running = worker.take() else { return }
        running.stop()
        workerCount += 1
        readAtPosition = nil
        problem = nil
        for number in requests.keys {
            finish(
                number,
                .failure(ReplyError(.notReady, "the import's worker has stopped; see ddbnode import status"))
            )
        }
    }

    func perform(_ request: ImportRequest, done: @escaping AdminHandler.Done) throws(ReplyError) {
        guard context.database.isPrivate else {
            throw ReplyError(.badRequest, "an import needs a master with a private database")
        }
        guard duty() == .master else {
            throw ReplyError(.notMaster, "only a master that accepts writes runs an import")
        }
        if worker == nil { try startWorker() }
        requestCount = requestCount + 1
        lastRequestMs = EventLoop.nowMs()
        let number = requestCount
        guard requests.count < Self.requestsMax, worker?.send(ImportWorkerRequest(number: number, request)) == true
        else {
            throw ReplyError(.notReady, "the import's worker is busy; try again")
        }
        let timer = context.loop.after(milliseconds: Self.requestTimeoutMs) { [self] in
            finish(
                number,
                .failure(ReplyError(.notReady, "the source did not answer in \(Self.requestTimeoutMs / 1000) s"))
            )
        }
        requests[number] = (timer, done)
    }

    private func finish(_ number: Int, _ result: Result<AdminResult, ReplyError>) {
        guard let request = requests.removeValue(forKey: number) else { return }
        context.loop.cancel(request.timer)
        request.done(result)
    }

    private func startWorker() throws(ReplyError) {
        guard let target = context.database.administratorTarget, case .socket(let socket) = target.endpoint else {
            throw .starting
        }
        let settings = context.settings
        var description: ImportWorkerSettings = ImportWorkerSettings()
        description.socket = socket
        description.user = target.account.user
        description.password = target.account.password
        description.dataDirectory = context.directory.path
        description.key = Hex.encode(
            Digests.hmacSHA256(key: settings.cluster.secret?.bytes ?? [0], Array("ddbnode import".utf8))
        )
        description.mysqlAddress = mysqlAddress()
        description.hasAccounts = settings.authentication == .accounts
        description.offersTLS = settings.tls.clientEncryption != .off
        do throws(SystemError) {
            worker = try ImportProcess(description) { [self, workerCount] in
                if workerCount == self.workerCount { received($0) }
            }
        } catch {
            throw ReplyError(.notReady, "the import's worker cannot start: \(error)")
        }
    }

    private func received(_ message: ImportWorkerMessage?) {
        switch message {
        case nil: stopWorker()
        case .answered(let number, let answer): finish(number, answer.result)
        case .changed(let reported, let reportedProblem):
            if reported != phase { context.log.logAndAudit("the import has a new phase", ["phase": reported.rawValue]) }
            if let reportedProblem { context.log.warning("the import has a problem", ["why": reportedProblem]) }
            phase = reported
            problem = reportedProblem
        }
    }
}
