import BackupMachine
import BackupRepository
import BlockingClient
import ClusterModel
import Dispatch
import EventLoop
import MariaDBServer
import NodeCore
import SlaveMachine
import Snapshots

/// One base backup: a snapshot from the first donor that provides one, stored in the repository instead of restored.
@LoopActor final class BaseBackup {
    private let context: NodeContext
    private let history: History
    private let environment: ServerEnvironment
    private var donors: [NodeStatus]
    private var fetch: SnapshotFetch?
    private var done: (@LoopActor (Result<Position, OperationFailure>) -> Void)?

    /// Slaves are asked first, those of the own site and the most advanced ones before the others.
    init(
        _ context: NodeContext,
        _ history: History,
        _ environment: ServerEnvironment,
        nodes: [NodeStatus],
        done: @escaping @LoopActor (Result<Position, OperationFailure>) -> Void
    ) {
        self.context = context
        self.history = history
        self.environment = environment
        self.done = done
        let slaves = nodes.filter { $0.role == .slave && $0.state.isReplicating }.sorted {
            (context.isInOwnSite($0.id) ? 1 : 0, $0.appliedPosition) > (
                context.isInOwnSite($1.id) ? 1 : 0, $1.appliedPosition
            )
        }
        donors = slaves + nodes.filter { $0.id == context.id }
        context.loop.after(milliseconds: 0) { [self] in askNextDonor(after: "no node can provide a snapshot") }
    }

    var progress: String { fetch?.progressDescription ?? "starting" }

    func tick() { fetch?.tick() }

    func stop() {
        fetch.take()?.stop()
        done.take()?(.failure(.transient(BackupMachine.interruptedBaseReason)))
    }

    private func askNextDonor(after reason: String) {
        guard done != nil else { return }
        let donor: NodeStatus? = donors.isEmpty ? nil : donors.removeFirst()
        guard let donor, let address = NodeAddress(donor.address) else {
            return done.take()?(.failure(OperationFailure(reason))) ?? ()
        }
        fetch = SnapshotFetch(context, from: donor, at: address, floor: history.start) { [history, environment] in
            BaseReceiver(history, environment, onEvent: $0)
        } over: { [self] outcome in
            switch outcome {
            case .ready(let position, _): done.take()?(.success(position))
            case .failed(let reason), .refused(let reason):
                // The repository may be the cause, and then it would hold up the master's commits.
                if fetch?.receivedBytes != 0 { donors.removeAll { $0.id == context.id } }
                askNextDonor(after: reason)
            }
        }
    }
}

/// Stores a snapshot's pieces on its own queue, which alone uses its state.
private final class BaseReceiver: SnapshotReceiver, @unchecked Sendable {
    private let queue: DispatchQueue = DispatchQueue(label: "ddbnode.base-backup")
    private let environment: ServerEnvironment
    private let onEvent: @Sendable (SnapshotRestore.Event) -> Void
    private var writer: BaseWriter?

    init(
        _ history: History,
        _ environment: ServerEnvironment,
        onEvent: @escaping @Sendable (SnapshotRestore.Event) -> Void
    ) {
        writer = BaseWriter(history)
        self.environment = environment
        self.onEvent = onEvent
    }

    func start() {}
    func cancel() { queue.async { [self] in writer.take()?.discard() } }

    func receive(_ piece: [UInt8]) {
        run { writer throws(OperationFailure) in
            try writer.append(piece)
            return .consumedBytes(UInt64(writer.bytes))
        }
    }

    func finish(_ summary: SnapshotSummary) {
        run { [self] writer throws(OperationFailure) in
            try writer.finish(at: summary.position, digest: summary.digest, environment: environment)
            self.writer = nil
            return .ready(summary.position)
        }
    }

    private func run(_ step: @escaping @Sendable (BaseWriter) throws(OperationFailure) -> SnapshotRestore.Event) {
        queue.async { [self] in
            guard let writer else { return }
            do throws(OperationFailure) { onEvent(try step(writer)) } catch {
                onEvent(.failed(.snapshotUnusable(error.description)))
                self.writer.take()?.discard()
            }
        }
    }
}
