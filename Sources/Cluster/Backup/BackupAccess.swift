import BackupMachine
import BackupRepository
import BlockingClient
import ClusterModel
import DataDirectory
import Digests
import Dispatch
import EventLoop
import Glibc
import LocalDatabase
import MariaDBConnector
import NodeConfig
import NodeCore
import Restore
import Synchronization
import SystemIO

/// The state of the master's history and of its server at the last review.
struct Review: Sendable {
    let bases: [History.Base]
    let environment: ServerEnvironment
    let contents: HistoryContents

    /// The newest base backup's series, if it is not the server's.
    let formerSeries: ServerSeries?
    /// The position up to which the log is whole. It is nil if the log has a gap.
    let checkedEnd: Position?

    /// - Parameter checked: the `checkedEnd` of the previous review.
    init(_ history: History, _ environment: ServerEnvironment, checked: Position? = nil) throws(OperationFailure) {
        bases = try history.bases()
        let from: Position = checked ?? bases.last?.position ?? history.start
        checkedEnd = try history.hasLog(from: from) ? history.end : nil
        self.environment = environment
        let timely: [History.Base] = bases.filter { !$0.isFromFuture }.sorted { $0.time < $1.time }
        let recorded: ServerEnvironment? = timely.last?.environment
        // A restored cluster applies the recorded retention, and must not delete what a longer one has kept.
        let hasOtherRetention: Bool =
            recorded.map { $0.nodeSettings["backup.keep"] != environment.nodeSettings["backup.keep"] } ?? false
        contents = HistoryContents(
            baseTimes: timely.map(\.time),
            basePosition: bases.last?.position,
            lastDrill: history.lastDrill(),
            isOutdated: recorded?.replaysLike(environment) == false || hasOtherRetention
        )
        formerSeries = recorded?.series == environment.series ? nil : recorded?.series
    }
}

/// The reason why requests to the store have been repeated for a while.
final class StoreTrouble: Sendable {
    private static let toleratedSeconds: Int = 10

    private let current: Mutex<(reason: String, since: ContinuousClock.Instant)?> = Mutex(nil)

    func set(_ reason: String?) { current.withLock { held in held = reason.map { ($0, held?.since ?? .now) } } }

    var reason: String? {
        current.withLock(\.self).flatMap {
            $0.since.duration(to: .now) > .seconds(Self.toleratedSeconds) ? $0.reason : nil
        }
    }
}

/// The settings and credentials with which blocking work reaches the node's database and repository.
struct BackupAccess: Sendable {
    let settings: NodeSettings
    let dataDirectory: String
    private let target: DatabaseTarget?
    /// The keys that a restored cluster inherits besides the shared ones.
    private let clusterKeys: [String]
    private let trouble: StoreTrouble

    @LoopActor init(_ context: NodeContext, _ trouble: StoreTrouble) {
        settings = context.settings
        dataDirectory = context.directory.path
        target = context.database.administratorTarget
        clusterKeys = Array(context.clusterConfiguration.values.keys)
        self.trouble = trouble
    }

    var scratchDirectory: String { dataDirectory + "/backup.scratch" }
    private var location: String { settings.backup.repository ?? "" }

    func connect() throws(OperationFailure) -> BlockingConnection {
        guard settings.database.mode == .private else { throw OperationFailure("backups need a private database") }
        guard let target, case .socket(let socket) = target.endpoint else { throw .transient("the database is down") }
        return try .forLoading(
            socket: socket,
            name: "the node's database",
            user: target.account.user,
            password: target.account.password
        )
    }

    /// Returns the cluster's repository, and the ID of its history. It is nil if no master has begun one.
    func findRepository() throws(OperationFailure) -> (repository: Repository, history: String)? {
        guard let identity = try ArchiveIdentity(on: connect()) else { return nil }
        return (try open(for: identity, founder: nil), identity.history)
    }

    /// On the master: returns the cluster's history, and begins it if it does not exist.
    ///
    /// - Parameters:
    ///   - replacing: the ID of a history that cannot be continued.
    func openHistory(replacing: String?, committed: @Sendable () -> Position) throws(OperationFailure) -> History {
        let database: BlockingConnection = try connect()
        let stored: ArchiveIdentity? = try ArchiveIdentity(on: database)
        guard let newID = try? Digests.randomHex(16) else {
            throw OperationFailure("the system's random source is not readable")
        }
        var identity: ArchiveIdentity = stored ?? ArchiveIdentity(clusterID: newID, history: History.makeID())
        if identity.history == replacing {
            identity = ArchiveIdentity(clusterID: identity.clusterID, history: History.makeID())
        }
        if identity != stored { try identity.store(on: database) }
        let known: KnownLocation = KnownLocation(location, on: database)
        let isKnown: Bool = try known.isRecorded()
        let founder: Repository.Founder = Repository.Founder(name: settings.cluster.name, id: identity.clusterID)
        let repository: Repository = try open(for: identity, founder: isKnown ? nil : founder)
        if !isKnown { try known.record() }
        if let history = try History(repository, id: identity.history) { return history }
        return try History(creating: identity.history, in: repository, after: committed())
    }

    /// Lets the master create a repository in a location that has had one before.
    func forgetLocation() throws(OperationFailure) { try KnownLocation(location, on: try connect()).forget() }

    /// Returns nil if the repository no longer has all of the history.
    func review(_ history: History, checked: Position?) throws(OperationFailure) -> Review? {
        try history.repository.requireHeader()
        guard try history.isStored() else { return nil }
        let review: Review = try Review(history, try environment(), checked: checked)
        return review.checkedEnd == nil ? nil : review
    }

    func environment() throws(OperationFailure) -> ServerEnvironment {
        var environment: ServerEnvironment = try ServerEnvironment(of: try connect(), settings)
        environment.nodeSettings = settings.sharedSettingsJSON(and: clusterKeys)
        return environment
    }

    private func open(for identity: ArchiveIdentity, founder: Repository.Founder?) throws(OperationFailure)
        -> Repository
    {
        let repository: Repository
        do throws(OperationFailure) {
            repository = try Repository(settings.backup, founder: founder, onTrouble: trouble.set)
        } catch {
            guard error.objectFault == .missing else { throw error }
            throw OperationFailure(
                "\(location) does not have this cluster's repository; check that it is mounted or reachable, "
                    + "or begin an empty one there with ddbnode backup create --new-repository"
            )
        }
        guard repository.clusterID == identity.clusterID else {
            throw OperationFailure("\(location) is another cluster's repository; choose an empty directory or prefix")
        }
        return repository
    }

    /// Returns the beginning of the newest binlog file.
    func binlogStart() -> [UInt8] {
        let numbers: [String] = ((try? FileIO.entryNames(in: dataDirectory + "/mariadb")) ?? []).filter {
            Int($0.trimmingPrefix("binlog.")) != nil
        }
        let descriptor: Int32 = Glibc.open(
            "\(dataDirectory)/mariadb/\(numbers.max { ($0.count, $0) < ($1.count, $1) } ?? "")",
            O_RDONLY | O_CLOEXEC
        )
        defer { close(descriptor) }
        return (try? FileIO.read(descriptor, from: 0, count: 4096)) ?? []
    }
}

extension History { var archiveEnd: ArchiveEnd { ArchiveEnd(position: end, time: endTime) } }

extension DispatchQueue {
    /// Runs blocking work here, and reports its result on the node's loop.
    func perform<Value: Sendable>(
        _ work: @escaping @Sendable () throws(OperationFailure) -> Value,
        done: @escaping @LoopActor @Sendable (Result<Value, OperationFailure>) -> Void
    ) {
        async {
            let result = Result(catching: work)
            LoopActor.post { done(result) }
        }
    }
}
