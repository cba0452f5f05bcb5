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
import SystemIO

/// The settings and credentials with which blocking work reaches the node's database and repository.
struct BackupAccess: Sendable {
    let settings: NodeSettings
    let dataDirectory: String
    private let target: DatabaseTarget?

    @LoopActor init(_ context: NodeContext) {
        settings = context.settings
        dataDirectory = context.directory.path
        target = context.database.administratorTarget
    }

    var scratchDirectory: String { dataDirectory + "/backup.scratch" }
    var serverProgram: String? { settings.database.serverProgramPath }

    func connect() throws(OperationFailure) -> BlockingConnection {
        guard settings.database.mode == .private else { throw OperationFailure("backups need a private database") }
        guard let target, case .socket(let socket) = target.endpoint else { throw .transient("the database is down") }
        return try .forLoading(
            socket: socket, name: "the node's database", user: target.account.user, password: target.account.password)
    }

    /// Returns the cluster's history. It is nil if no master has begun one.
    func findHistory() throws(OperationFailure) -> History? {
        guard let identity = try ArchiveIdentity(on: connect()) else { return nil }
        return try History(owned(Repository(settings.backup), by: identity), id: identity.history)
    }

    /// On the master: returns the cluster's history, and begins it if it does not exist.
    ///
    /// - Parameter replacing: the ID of a history that cannot be continued.
    func openHistory(replacing: String?, committed: @Sendable () -> Position) throws(OperationFailure) -> History {
        let database = try connect()
        let stored = try ArchiveIdentity(on: database)
        guard let newID = try? Digests.randomHex(16) else {
            throw OperationFailure("the system's random source is not readable")
        }
        var identity = stored ?? ArchiveIdentity(clusterID: newID, history: History.makeID())
        if identity.history == replacing {
            identity = ArchiveIdentity(clusterID: identity.clusterID, history: History.makeID())
        }
        if identity != stored { try identity.store(on: database) }
        let repository = try owned(
            Repository(settings.backup, creatingFor: (settings.cluster.name, identity.clusterID)), by: identity)
        if let history = try History(repository, id: identity.history) { return history }
        return try History(creating: identity.history, in: repository, after: committed())
    }

    /// Applies the retention. Returns nil if the repository no longer has the history.
    func review(_ history: History, mayExpire: Bool) throws(OperationFailure) -> HistoryContents? {
        guard try history.isStored() else { return nil }
        // Opening the repository again reads its header, which every restore needs.
        _ = try Repository(settings.backup)
        if mayExpire, let keepMs = BackupSettings.milliseconds(in: settings.backup.keep) {
            let cutoff: Moment = Moment(seconds: Moment.now.seconds - keepMs / 1000)
            try history.expire(before: cutoff)
            // An earlier history is deleted only when this one covers the whole period.
            if try history.bases().first.map({ $0.time <= cutoff }) == true {
                for other in try history.repository.histories() where other.id < history.id && other.endTime < cutoff {
                    try other.remove()
                }
            }
        }
        return try history.contents()
    }

    private func owned(_ repository: Repository, by identity: ArchiveIdentity) throws(OperationFailure) -> Repository {
        guard repository.clusterID == identity.clusterID else {
            throw OperationFailure(
                "\(repository.location) is another cluster's repository; set backup.repository to an empty directory or prefix"
            )
        }
        return repository
    }

    /// Returns the beginning of the newest binlog file.
    func binlogStart() -> [UInt8] {
        let numbers = ((try? FileIO.entryNames(in: dataDirectory + "/mariadb")) ?? []).filter {
            Int($0.trimmingPrefix("binlog.")) != nil
        }
        let descriptor = open(
            "\(dataDirectory)/mariadb/\(numbers.max { ($0.count, $0) < ($1.count, $1) } ?? "")", O_RDONLY | O_CLOEXEC)
        defer { close(descriptor) }
        return (try? FileIO.read(descriptor, from: 0, count: 4096)) ?? []
    }
}

extension History {
    var archiveEnd: ArchiveEnd { ArchiveEnd(position: end, time: endTime) }

    func contents() throws(OperationFailure) -> HistoryContents {
        HistoryContents(baseTimes: try baseTimes(), lastDrill: lastDrill())
    }
}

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
