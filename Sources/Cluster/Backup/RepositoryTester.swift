package import AdminAPI
import BackupRepository
import BlockingClient
import ClusterConfig
package import ClusterModel
import Dispatch
package import EventLoop
import MariaDBServer
package import NodeConfig
package import NodeCore
import Restore

/// Tests a repository from within the node's process, and so with the user and the sandbox that its backups have.
@LoopActor package final class RepositoryTester {
    /// The value is the fingerprint of the node's key, or `none`.
    package typealias Done = @LoopActor @Sendable (Result<String, ReplyError>) -> Void

    private static let timeoutMs: Int = 25_000

    private let context: NodeContext
    private let queue: DispatchQueue = DispatchQueue(label: "ddbnode.repository-test")
    /// A share that hangs holds the queue's thread indefinitely.
    private var isBusy: Bool = false
    private var waiting: Done?

    package init(_ context: NodeContext) { self.context = context }

    /// Runs a step of the proof that precedes the use of a repository.
    package func run(_ probe: RepositoryProbe, on settings: BackupSettings, done: @escaping Done) {
        let id: Int = Int(context.id.rawValue)
        run(settings, done: done) { [access = BackupAccess(context, StoreTrouble())] () throws(OperationFailure) in
            let objects: ProbeObjects = try ProbeObjects(settings, token: probe.token)
            switch probe.step {
            case .write:
                try Self.checkUsable(settings, access, mayBeEmpty: true)
                try objects.write(as: id)
            case .read:
                for node in probe.nodes where try !objects.hasObject(of: node) {
                    throw OperationFailure(
                        "it does not see what node \(node) has written to \(settings.repository ?? ""); "
                            + "mount the same share on every machine"
                    )
                }
            case .remove: objects.remove(of: id)
            }
        }
    }

    /// Tests whether this node could continue the backups as master.
    package func testConfiguredRepository(done: @escaping Done) {
        let settings: BackupSettings = context.settings.backup
        let id: Int = Int(context.id.rawValue)
        run(settings, done: done) { [access = BackupAccess(context, StoreTrouble())] () throws(OperationFailure) in
            try Self.checkUsable(settings, access, mayBeEmpty: false)
            let objects: ProbeObjects = try ProbeObjects(settings, token: .random(in: 0 ... .max))
            try objects.write(as: id)
            objects.remove(of: id)
        }
    }

    private nonisolated static func checkUsable(_ settings: BackupSettings, _ access: BackupAccess, mayBeEmpty: Bool)
        throws(OperationFailure)
    {
        let identity: ArchiveIdentity? = try ArchiveIdentity(on: try access.connect())
        guard (try? MariaDBPrograms(server: access.settings.database.serverProgramPath).backup()) != nil else {
            throw OperationFailure("mariadb-backup is missing; install it: apt-get install mariadb-backup")
        }
        let repository: Repository
        do throws(OperationFailure) { repository = try Repository(settings) { _ in } } catch {
            guard error.objectFault == .missing, mayBeEmpty else { throw error }
            return
        }
        guard repository.clusterID == identity?.clusterID else {
            throw OperationFailure(
                "\(repository.location) is another cluster's repository; choose an empty directory or prefix"
            )
        }
    }

    private func run(
        _ settings: BackupSettings,
        done: @escaping Done,
        _ work: @escaping @Sendable () throws(OperationFailure) -> Void
    ) {
        let silence: String = "\(settings.repository ?? "") does not answer; check the mount or the store"
        guard !isBusy else {
            let reason: String = waiting == nil ? silence : "another test of the repository is running; try again"
            return done(.failure(ReplyError(.notReady, reason)))
        }
        isBusy = true
        waiting = done
        let timer: TimerID = context.loop.after(milliseconds: Self.timeoutMs) { [self] in
            waiting.take()?(.failure(ReplyError(.notReady, silence)))
        }
        queue.perform { () throws(OperationFailure) -> String in
            try work()
            return try settings.keyFile.map(readBackupSecret).map { fingerprint(of: $0.bytes) } ?? "none"
        } done: { [self] result in
            context.loop.cancel(timer)
            isBusy = false
            waiting.take()?(result.mapError { ReplyError(.badRequest, $0.description) })
        }
    }
}
