import ClusterModel
import EventLoop
import LocalDatabase
import NodeConfig
import NodeCore
import NodeLogging
import Telemetry

/// Ends the readers whose locks keep a slave's database from applying the log: after `replication.readerGraceMs`, and
/// at once in a takeover.
@LoopActor final class BlockingReaderWatchdog {
    private static let intervalMs: Int = 500
    private static let takeoverIntervalMs: Int = 40

    var isTakingOver: Bool = false { didSet { if timer != nil { start() } } }
    /// Whether the database has something to apply.
    var hasWork: @LoopActor () -> Bool = { false }

    private let context: NodeContext
    private let scope: RoleScope
    private var timer: RoleScope.Timer?
    private var isChecking: Bool = false
    private var lastApplied = Position.start
    private var blockedSinceMs: Int?

    init(_ context: NodeContext, _ scope: RoleScope) {
        self.context = context
        self.scope = scope
    }

    func start() {
        scope.cancel(timer)
        timer = scope.after(milliseconds: isTakingOver ? Self.takeoverIntervalMs : Self.intervalMs) {
            [weak self] in
            self?.start()
            self?.check()
        }
    }

    func stop() { scope.cancel(timer.take()) }

    private func check() {
        let applied = context.appliedPosition.value
        defer { lastApplied = applied }
        guard applied == lastApplied, hasWork() else { return blockedSinceMs = nil }
        guard !isChecking else { return }
        isChecking = true
        context.database.blockingReaders.findWaiters { [self] waiters in
            blockedSinceMs = waiters.isEmpty ? nil : blockedSinceMs ?? EventLoop.nowMs()
            let graceMs = context.settings.replication.readerGraceMs
            guard timer != nil, let waitedMs = blockedSinceMs.map({ EventLoop.nowMs() - $0 }),
                isTakingOver || graceMs > 0 && waitedMs >= graceMs
            else { return isChecking = false }
            context.database.blockingReaders.endBlockers(of: waiters, waitedMs: waitedMs) { [self] ids in
                isChecking = false
                guard !ids.isEmpty else { return }
                context.counters.endedReaderCount += ids.count
                let reason = isTakingOver ? "this node is taking over" : "replication.readerGraceMs has passed"
                context.log.logAndAudit(
                    "readers that blocked replication were ended",
                    ["connections": ids.joined(separator: ","), "why": reason],
                    as: .warning
                )
            }
        }
    }
}
