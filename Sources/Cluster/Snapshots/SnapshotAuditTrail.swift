import ClusterModel
import EventLoop
import NodeCore
import NodeLogging
import SlaveMachine
import Telemetry

/// Records in the audit log why a slave took a snapshot and how long it took.
@LoopActor struct SnapshotAuditTrail {
    private static let causeLengthMax = 300
    /// A snapshot that starts within this time after the last one was abandoned belongs to the same incident.
    private static let sameIncidentWindowMs = 120_000

    let context: NodeContext
    /// When and why the current snapshot began. Nil if it began before this process started.
    var startTimeAndReason: (atMs: Int, why: String)?
    /// The node that provided the completed snapshot.
    var donor: NodeID?
    var hasFailedAttempt = false
    /// The reason the last snapshot was abandoned. The same reason can recur every minute, so it is written to the
    /// audit log only once.
    var lastAbandonReason: String?
    var lastAbandonedMs = 0

    mutating func record(_ report: SnapshotMachine.Report) {
        switch report {
        case .notReplaceable(let reason): context.log.error("no snapshot is taken", ["why": reason])
        case .began(let reason): recordStart(reason)
        case .donorSkipped(let donor, let reason):
            context.log.warning(
                "the donor provided no snapshot; trying the next one",
                ["from": donor.donorDescription, "why": reason]
            )
        case .attemptFailed(let reason, let retryMs): recordFailedAttempt(reason, retryMs: retryMs)
        case .fetched(let node): donor = node
        case .completed(let position): recordCompletion(at: position)
        case .cancelled: context.log.notice("the database applies again, so no snapshot is taken")
        case .abandoned(let reason): recordAbandoned(reason)
        }
    }

    private mutating func recordStart(_ why: String) {
        let isAgain = lastAbandonReason != nil && EventLoop.nowMs() - lastAbandonedMs < Self.sameIncidentWindowMs
        startTimeAndReason = (EventLoop.nowMs(), why)
        hasFailedAttempt = false
        if isAgain { return context.log.notice("taking a snapshot", ["why": why]) }
        lastAbandonReason = nil
        context.log.logAndAudit("taking a snapshot", ["why": why])
    }

    private mutating func recordAbandoned(_ why: String) {
        let event = "there is no snapshot to be had"
        context.counters.failedSnapshotCount += 1
        context.log.error(event, ["why": why])
        // The lines after the first are a tool's output and go only to the regular log.
        let cause = String(why.prefix { $0 != "\n" }.prefix(Self.causeLengthMax))
        if lastAbandonReason != cause {
            AuditLog.shared.addEvent(event, [("why", cause), ("took_ms", elapsedMs.map { "\($0)" } ?? "-")])
        }
        lastAbandonReason = cause
        lastAbandonedMs = EventLoop.nowMs()
    }

    private var elapsedMs: Int? { startTimeAndReason.map { EventLoop.nowMs() - $0.atMs } }

    private mutating func recordFailedAttempt(_ why: String, retryMs: Int) {
        if !hasFailedAttempt {
            AuditLog.shared.addEvent("the snapshot broke off; it is tried until it is whole, and the log tells why", [])
        }
        hasFailedAttempt = true
        context.counters.failedSnapshotCount += 1
        context.log.warning("the snapshot broke off; retrying", ["why": why, "retry_ms": "\(retryMs)"])
    }

    private mutating func recordCompletion(at position: Position) {
        if let elapsedMs { context.counters.snapshotReceiveTimes.add(microseconds: elapsedMs * 1000) }
        context.log.logAndAudit(
            "the snapshot is in use",
            [
                "position": "\(position)", "took_ms": elapsedMs.map { "\($0)" } ?? "-",
                "why": startTimeAndReason?.why ?? "-", "from_node": donor.map { "\($0)" } ?? "-",
            ]
        )
        startTimeAndReason = nil
        lastAbandonReason = nil
    }
}
