import ClusterModel
import DataDirectory
import Dispatch
import EventLoop
import LocalDatabase
import MariaDBConnector
import MariaDBServer
import NodeConfig
import NodeCore
import NodeLogging
import Replication
import ReplicationLog
import SystemIO

/// Puts a fetched snapshot in place of a slave's database. A marker on disk keeps the snapshot pending until the
/// database has its position, so a crash at any step is safe.
@LoopActor struct SnapshotInstaller {
    enum RestoreFailure: Error {
        /// The snapshot is not what its donor has reported.
        case unusable(String)
        /// Another attempt may succeed.
        case interrupted(String)
    }

    typealias RestoreHandler = @LoopActor (Result<Void, RestoreFailure>) -> Void

    private static let cleanupQueue: DispatchQueue = DispatchQueue(label: "ddbnode.snapshot")

    let logicalRestore: LogicalRestore
    private let context: NodeContext

    init(_ context: NodeContext, _ scope: RoleScope) {
        self.context = context
        logicalRestore = LogicalRestore(context, scope)
    }

    private var isExternal: Bool { context.settings.database.mode == .external }

    /// Whether the database is external, or a logical snapshot waits to be loaded.
    var isLogical: Bool { isExternal || (try? logicalRestore.pendingSnapshotPosition()) != nil }

    var canRestoreFormerFiles: Bool { !isLogical && (try? pendingPosition()) != nil }

    /// Returns the position of an installed snapshot that the database has not stored yet.
    func pendingPosition() throws(MariaDBServerError) -> Position? {
        try isLogical
            ? logicalRestore.pendingSnapshotPosition()
            : SnapshotFiles(directory: context.directory.path).pendingPosition()
    }

    /// A private database always belongs to the cluster.
    func checkReplaceable(_ done: @escaping @LoopActor (StepResult) -> Void) {
        if isLogical { logicalRestore.checkReplaceable(done) } else { done(.succeeded) }
    }

    func determineOrigin(_ done: @escaping @LoopActor (StepResult) -> Void) {
        if isLogical { logicalRestore.determineOrigin(done) } else { done(.succeeded) }
    }

    // MARK: Before the database starts

    /// For an external database, `done` is called only after a failure.
    func install(
        _ position: Position,
        _ kind: SnapshotKind,
        savesBinlog: Bool,
        done: @escaping @LoopActor (StepResult) -> Void
    ) {
        do {
            try context.directory.store(unsettled: nil)
            // A logical snapshot is loaded when the node next connects to the database.
            if kind == .logical { try logicalRestore.markLoadPending(position) }
        } catch {
            return done(.failure("\(error)"))
        }
        guard !isExternal else { return context.database.server?.reconnect("a snapshot is loaded into it") ?? () }
        context.log.notice("the database starts again on the snapshot", ["position": "\(position)"])
        let directory: String = context.directory.path
        let name: String = "replaced-\(WallClock.unixTimeMs())"
        context.database.server?.replaceFiles { [log = context.log] in
            if savesBinlog {
                let kept: String = try SavedBinlog.hardLinkFiles(
                    of: directory + "/mariadb",
                    in: directory + "/cut-off",
                    as: name
                )
                log.warning("the binlog of the database that is replaced is kept for inspection", ["folder": kept])
            }
            if kind == .physical { try SnapshotFiles(directory: directory).installIncoming() }
        } done: { error in
            done(error.map { .failure("the snapshot could not be put in place: \($0)") } ?? .succeeded)
        }
    }

    func restoreFormerFiles(_ done: @escaping @LoopActor (StepResult) -> Void) {
        context.database.server?.replaceFiles { [directory = context.directory.path] in
            try SnapshotFiles(directory: directory).undoInstall()
        } done: { error in
            done(error.map { .failure("\($0)") } ?? .succeeded)
        }
    }

    // MARK: After the database has started

    /// Loads or checks the pending snapshot, gives the database its position, and removes the marker.
    func restore(_ position: Position, done: @escaping RestoreHandler) {
        guard let gtid = position.gtid else { return done(.failure(.interrupted("the snapshot has no position"))) }
        guard !isLogical else {
            return logicalRestore.load(position) { result in
                guard let failure = result.failure else { return setPosition(gtid, done) }
                done(.failure(.interrupted("the snapshot could not be loaded: \(failure)")))
            }
        }
        context.database.readPositions { result in
            switch result.map(\.appliedAsReplica) {
            case .failure(let error):
                done(.failure(.interrupted("the snapshot's position could not be read: \(error)")))
            // The transactions in between would be applied twice.
            case .success(let found) where found > position:
                done(.failure(.unusable("it holds \(found) but the donor reported \(position)")))
            case .success: setPosition(gtid, done)
            }
        }
    }

    /// The position must be durable before the marker is removed.
    private func setPosition(_ gtid: GTID, _ done: @escaping RestoreHandler) {
        let placeholder: BinlogPlaceholder? = context.replicationLog.placeBinlogPlaceholder()
        context.database.replica.setPosition(gtid) { result in
            placeholder?.remove()
            if case .failure(let error) = result {
                return done(.failure(.interrupted("the snapshot's position could not be set: \(error)")))
            }
            done(Result { try accept() }.mapError { .interrupted("\($0)") })
        }
    }

    private func accept() throws {
        try context.directory.store(doubtAfter: nil)
        guard !isLogical else { return try logicalRestore.markLoadComplete() }
        let files: SnapshotFiles = try SnapshotFiles(directory: context.directory.path)
        try files.acceptInstalled()
        Self.cleanupQueue.async { [log = context.log] in
            do { try files.removeReplaced() } catch {
                log.warning("the replaced database could not be removed", ["error": "\(error)"])
            }
        }
    }
}
