import ClusterModel
import DataDirectory
import EventLoop
import LocalDatabase
import MariaDBConnector
import MariaDBServer
import NodeCore
import NodeLogging
import TableChecksums

/// Restores a logical snapshot into a slave's external database, and decides whether the existing contents may be replaced.
@LoopActor final class LogicalRestore {
    private static let retryFirstMs = 1000
    private static let retryLastMs = 60_000
    private static let namesMax = 5

    private let context: NodeContext
    private var running: SnapshotLoad?
    /// Incremented to invalidate the callbacks of earlier loads.
    private var loads = 0
    private var isSettled = false
    private var retry: TimerID?
    private var retryMs = 0

    package init(_ context: NodeContext) { self.context = context }

    private func files() throws(MariaDBServerError) -> ExternalFiles { try ExternalFiles(directory: context.directory.path) }

    // MARK: Origin of the contents

    /// Determines whether the external server's databases came from this cluster. Call after connecting, if no load is pending.
    func determineOrigin(_ done: @escaping @LoopActor (String?) -> Void) {
        do {
            let files = try files()
            try files.discard()
            guard try files.origin() != .cluster else { return done(nil) }
            context.database.contents.userDatabases { [weak self] result in
                do {
                    let names = try result.get()
                    if names.isEmpty { try files.keep(.cluster) }
                    guard !names.isEmpty, let self else { return done(nil) }
                    self.checkPosition(files, done)
                } catch {
                    done("its databases could not be listed: \(error)")
                }
            }
        } catch {
            done("\(error)")
        }
    }

    /// Records that the server's databases did not come from the cluster if the server has neither replicated nor logged a transaction.
    private func checkPosition(_ files: ExternalFiles, _ done: @escaping @LoopActor (String?) -> Void) {
        context.database.readPositions { result in
            do {
                let found = try result.get()
                if !found.hasReplicated, !found.hasLogged { try files.keep(.own) }
                done(nil)
            } catch {
                done("its GTID position could not be read: \(error)")
            }
        }
    }

    /// Records that the server's databases came from the cluster, unless another origin is stored. Call once replication is running.
    package func isFollowing() {
        guard !isSettled, context.applied.value > .start else { return }
        isSettled = true
        do {
            let files = try files()
            if try files.origin() == nil { try files.keep(.cluster) }
        } catch { context.log.warning("the origin of the external databases could not be stored", ["error": "\(error)"]) }
    }

    /// Calls `done` with the reason the server's contents must not be replaced, or with nil if they may be.
    func whyNotReplaceable(_ done: @escaping @LoopActor (String?) -> Void) {
        context.database.contents.userDatabases { [weak self] result in
            guard let self else { return }
            do {
                let names = try result.get()
                guard !names.isEmpty, try self.files().origin() != .cluster else { return done(nil) }
                let some = names.sorted().prefix(Self.namesMax).joined(separator: ", ") + (names.count > Self.namesMax ? ", …" : "")
                done(
                    """
                    the external database holds databases that are not known to be this cluster's (\(some)), and a snapshot would replace them: \
                    move them elsewhere, or fill it by hand (Docs/Troubleshooting.md, "Loading a slave by hand")
                    """)
            } catch {
                done("the external server's databases can't be listed: \(error)")
            }
        }
    }

    // MARK: Loading

    package func pending() throws(MariaDBServerError) -> Position? { try files().pending() }
    func willLoad(_ position: Position) throws(MariaDBServerError) { try files().begin(position) }
    package func accept() throws(MariaDBServerError) { try files().accept() }

    /// Replaces the server's databases with the snapshot's, starting from scratch. `done` receives an error message or nil.
    package func load(_ position: Position, _ done: @escaping @LoopActor (String?) -> Void) {
        databaseIsDown()
        let number = loads
        let wait = retryMs
        retryMs = min(max(retryMs * 2, Self.retryFirstMs), Self.retryLastMs)
        retry = context.loop.after(milliseconds: wait) { [weak self] in
            guard let self, self.loads == number else { return }
            self.context.log.notice("loading the snapshot into the database", ["position": "\(position)"])
            self.context.database.contents.dropAll(if: { self.loads == number }) { result in
                guard self.loads == number else { return }
                if case .failure(let error) = result { done("\(error)") } else { self.run(number, done) }
            }
        }
    }

    private func run(_ number: Int, _ done: @escaping @LoopActor (String?) -> Void) {
        guard loads == number, let target = context.administrator else { return done("the database is down") }
        let load = SnapshotLoad(directory: context.directory.path, ServerLogin(target)) { [weak self] problem in
            LoopActor.post {
                guard let self, self.loads == number else { return }
                self.running = nil
                if problem == nil { self.retryMs = 0 }
                done(problem.map { "\($0)" })
            }
        }
        running = load
        load.start()
    }

    package func databaseIsDown() {
        loads += 1
        context.loop.cancel(retry)
        running?.cancel()
        running = nil
    }
}
