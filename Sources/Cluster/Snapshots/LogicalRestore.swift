import ClusterModel
import DataDirectory
import EventLoop
import LocalDatabase
import MariaDBConnector
import MariaDBServer
import NodeCore
import NodeLogging

/// Restores a logical snapshot into a slave's external database, and decides whether the existing contents may be
/// replaced.
@LoopActor final class LogicalRestore {
    private static let backoff: Backoff = Backoff(initialMs: 1000, maxMs: 60_000)
    private static let listedDatabasesMax = 5

    private let context: NodeContext
    private let scope: RoleScope
    private var currentLoad: SnapshotLoad?
    /// Incremented to invalidate the callbacks of earlier loads.
    private var loadGeneration = 0
    private var isOriginRecorded = false
    private var failedLoadCount: Int = 0

    init(_ context: NodeContext, _ scope: RoleScope) {
        self.context = context
        self.scope = scope
    }

    private func externalFiles() throws(MariaDBServerError) -> ExternalFiles {
        try ExternalFiles(directory: context.directory.path)
    }

    // MARK: Origin of the contents

    /// Determines whether the external server's databases came from this cluster. Call after connecting, if no load is
    /// pending.
    func determineOrigin(_ done: @escaping @LoopActor (StepResult) -> Void) {
        do {
            let files = try externalFiles()
            try files.discardSpool()
            guard try files.readOrigin() != .cluster else { return done(.succeeded) }
            context.database.contents.listUserDatabases { [weak self] result in
                do {
                    let names = try result.get()
                    if names.isEmpty { try files.storeOrigin(.cluster) }
                    guard !names.isEmpty, let self else { return done(.succeeded) }
                    self.markForeignIfNoGTIDs(files, done)
                } catch {
                    done(.failure("its databases could not be listed: \(error)"))
                }
            }
        } catch {
            done(.failure("\(error)"))
        }
    }

    /// Records that the server's databases did not come from the cluster if the server has neither replicated nor
    /// logged a transaction.
    private func markForeignIfNoGTIDs(_ files: ExternalFiles, _ done: @escaping @LoopActor (StepResult) -> Void) {
        context.database.readPositions { result in
            do {
                let found = try result.get()
                if !found.hasReplicated, !found.hasLogged { try files.storeOrigin(.own) }
                done(.succeeded)
            } catch {
                done(.failure("its GTID position could not be read: \(error)"))
            }
        }
    }

    /// Records that the server's databases came from the cluster, unless another origin is stored. Call once
    /// replication is running.
    package func markContentsAsClusterData() {
        guard !isOriginRecorded, context.appliedPosition.value > .start else { return }
        isOriginRecorded = true
        do {
            let files = try externalFiles()
            if try files.readOrigin() == nil { try files.storeOrigin(.cluster) }
        } catch {
            context.log.warning("the origin of the external databases could not be stored", ["error": "\(error)"])
        }
    }

    /// Fails with the reason why the server's contents must not be replaced, if they must not.
    func checkReplaceable(_ done: @escaping @LoopActor (StepResult) -> Void) {
        context.database.contents.listUserDatabases { [weak self] result in
            guard let self else { return }
            do {
                let names = try result.get()
                guard !names.isEmpty, try self.externalFiles().readOrigin() != .cluster else { return done(.succeeded) }
                let some =
                    names.sorted().prefix(Self.listedDatabasesMax).joined(separator: ", ")
                    + (names.count > Self.listedDatabasesMax ? ", …" : "")
                done(
                    .failure(
                        """
                        the external database holds databases that are not known to be this cluster's (\(some)), and a \
                        snapshot would replace them: move them elsewhere, or fill it by hand (Docs/Troubleshooting.md, \
                        "Loading a slave by hand")
                        """
                    )
                )
            } catch {
                done(.failure("the external server's databases can't be listed: \(error)"))
            }
        }
    }

    // MARK: Loading

    package func pendingSnapshotPosition() throws(MariaDBServerError) -> Position? {
        try externalFiles().pendingLoadPosition()
    }
    func markLoadPending(_ position: Position) throws(MariaDBServerError) { try externalFiles().beginLoad(position) }
    package func markLoadComplete() throws(MariaDBServerError) { try externalFiles().completeLoad() }

    /// Replaces the server's databases with the snapshot's, starting from scratch.
    package func load(_ position: Position, _ done: @escaping @LoopActor (StepResult) -> Void) {
        cancelLoad()
        let number = loadGeneration
        let wait: Int = failedLoadCount == 0 ? 0 : Self.backoff.delayMs(afterFailures: failedLoadCount)
        failedLoadCount += 1
        scope.after(milliseconds: wait) { [weak self] in
            guard let self, self.loadGeneration == number else { return }
            self.context.log.notice("loading the snapshot into the database", ["position": "\(position)"])
            self.context.database.contents.dropAllDatabases(if: { self.loadGeneration == number }) { result in
                guard self.loadGeneration == number else { return }
                if case .failure(let error) = result {
                    done(.failure("\(error)"))
                } else {
                    self.startLoad(number, done)
                }
            }
        }
    }

    private func startLoad(_ number: Int, _ done: @escaping @LoopActor (StepResult) -> Void) {
        guard loadGeneration == number, let target = context.adminTarget else {
            return done(.failure("the database is down"))
        }
        let load = SnapshotLoad(directory: context.directory.path, programs: context.programs, ServerLogin(target)) {
            [weak self] problem in
            LoopActor.post {
                guard let self, self.loadGeneration == number else { return }
                self.currentLoad = nil
                if problem == nil { self.failedLoadCount = 0 }
                done(problem.map { .failure("\($0)") } ?? .succeeded)
            }
        }
        currentLoad = load
        load.start()
    }

    package func cancelLoad() {
        loadGeneration += 1
        currentLoad?.cancel()
        currentLoad = nil
    }
}
