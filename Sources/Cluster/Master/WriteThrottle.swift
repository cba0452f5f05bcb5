import AdminAPI
import ClusterModel
import Consensus
package import EventLoop
import LocalDatabase
import NodeConfig
import NodeCore
import NodeLogging
import Telemetry

/// Runs flow control on a master, and estimates how long a failover would take.
@LoopActor package final class WriteThrottle {
    /// The time of an election and a takeover when nothing is left to apply.
    private static let takeoverMs: Int = 200
    private static let idleIntervalMs: Int = 200
    /// Not every admitted write commits, and one may commit many times. This bounds the correction for that.
    private static let admissionsPerCommit: ClosedRange<Double> = 0.05...20

    /// Returns the applied position of each slave that could be elected now.
    var electableSlaves: @LoopActor () -> [NodeID: Position] = { [:] }

    private let context: NodeContext
    private let scope: RoleScope
    private var controller = ApplyLagController()
    private var last: (committed: UInt64, admitted: Int, atMs: Int, isUnchanged: Bool) = (0, 0, 0, true)
    /// Moving sums while the quota applies.
    private var recent: (commits: Double, admissions: Double) = (0, 0)
    /// Each electable slave's applied position, and the last time at which it advanced or had nothing to apply.
    private var progress: [NodeID: (applied: Position, atMs: Int)] = [:]

    init(_ context: NodeContext, _ scope: RoleScope) {
        self.context = context
        self.scope = scope
    }

    /// The commits per second that are allowed, or 0 if they are not limited.
    package var quota: Int { controller.quota.map { Int($0.commitsPerSecond) } ?? 0 }

    func start() {
        let isIdle =
            controller.quota == nil && progress.values.allSatisfy { $0.applied.sequence >= last.committed }
            && last.isUnchanged
        scope.after(milliseconds: isIdle ? Self.idleIntervalMs : ApplyLagController.intervalMs) {
            [weak self] in
            self?.update()
            self?.start()
        }
    }

    func liftLimit() { context.writeGate.limit(toPerSecond: nil) }

    private func update() {
        let nowMs = EventLoop.nowMs()
        let committed = context.appliedPosition.value
        let admitted = context.writeGate.admittedCount
        let slaves = electableSlaves()
        let before = controller.quota
        progress = Dictionary(
            uniqueKeysWithValues: slaves.map { id, applied in
                (
                    id,
                    progress[id].flatMap { $0.applied == applied && applied < committed ? $0 : nil } ?? (applied, nowMs)
                )
            }
        )
        _ = context.writeGate.longStatements(after: slaves.values.min() ?? committed)
        let limitMs = context.settings.replication.applyLagMsMax
        controller.update(
            committed: committed.sequence,
            applied: slaves.mapValues(\.sequence),
            queuedMs: context.writeGate.queuedMs,
            limitMs: limitMs,
            nowMs: nowMs
        )
        if before != nil {
            context.counters.throttledMs += nowMs - last.atMs
            let commits = Double(max(committed.sequence, last.committed) - last.committed)
            recent = (0.95 * recent.commits + commits, 0.95 * recent.admissions + Double(admitted - last.admitted))
        }
        last = (committed.sequence, admitted, nowMs, committed.sequence == last.committed)
        guard before != nil || controller.quota != nil else { return }
        // The constant keeps the ratio near 1 until there are enough samples.
        let ratio = (recent.admissions + 50) / (recent.commits + 50)
        let correction = min(max(ratio, Self.admissionsPerCommit.lowerBound), Self.admissionsPerCommit.upperBound)
        context.writeGate.limit(toPerSecond: controller.quota.map { $0.commitsPerSecond * correction })
        guard (before == nil) != (controller.quota == nil) else { return }
        recent = (0, 0)
        if let reason {
            context.log.notice("writes are throttled", ["why": reason])
        } else {
            context.log.notice("writes are no longer throttled")
        }
    }

    private var reason: String? {
        controller.quota.map {
            """
            node \($0.slave), the best electable slave, needs \(Int(controller.backlogMs(of: $0.slave) ?? 0)) ms for \
            its backlog
            """
                + " (replication.applyLagMs is \(context.settings.replication.applyLagMsMax))"
        }
    }

    /// The time from a crash of this master to the next write. Nil if no slave could be elected.
    package var failoverEstimateMs: Int? {
        let nowMs = EventLoop.nowMs()
        let pending = context.writeGate.longStatements(after: progress.values.map(\.applied).min() ?? .start)
        return progress.map { id, slave in
            let statementsMs = pending.filter { slave.applied < $0.position }.reduce(0) { $0 + $1.durationMs }
            // A slave that has stood still for longer than expected is assumed to need that excess again.
            let stillMs = slave.applied.sequence < last.committed ? nowMs - slave.atMs : 0
            return Self.takeoverMs + Int(controller.backlogMs(of: id) ?? 0) + abs(statementsMs - stillMs)
        }.min()
    }

    var statusFields: [StatusField] {
        [
            StatusField("throttle", reason.map { "\(quota) commits/s: \($0)" } ?? "off"),
            StatusField("failover.estimate_ms", value: failoverEstimateMs.map { .number($0) } ?? .text("-")),
        ]
    }
}
