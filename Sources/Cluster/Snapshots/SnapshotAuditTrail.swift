import ClusterModel
import EventLoop
import NodeCore
import NodeLogging
import Telemetry

/// Records in the audit log why a slave took a snapshot and how long it took.
@LoopActor struct SnapshotAuditTrail {
    private static let causeMax = 300
    /// A snapshot that starts within this time after the last one was abandoned belongs to the same incident.
    private static let againMs = 120_000

    let context: NodeContext
    /// When and why the current snapshot began. Nil if it began before this process started.
    var beginning: (atMs: Int, why: String)?
    /// The node that provided the completed snapshot.
    var donor: NodeID?
    var hasFailed = false
    /// The reason the last snapshot was abandoned. The same reason can recur every minute, so it is written to the audit log only once.
    var refusal: String?
    var gaveUpMs = 0

    mutating func began(_ why: String) {
        let isAgain = refusal != nil && EventLoop.nowMs() - gaveUpMs < Self.againMs
        (beginning, hasFailed) = ((EventLoop.nowMs(), why), false)
        if isAgain { return context.log.notice("taking a snapshot", ["why": why]) }
        refusal = nil
        context.log.record("taking a snapshot", ["why": why])
    }

    mutating func gaveUp(_ why: String) {
        let event = "there is no snapshot to be had"
        context.measures.snapshotsFailed += 1
        context.log.error(event, ["why": why])
        // The lines after the first are a tool's output and go only to the regular log.
        let cause = String(why.prefix { $0 != "\n" }.prefix(Self.causeMax))
        if refusal != cause { AuditLog.node.add(event, [("why", cause), ("took_ms", tookMs.map { "\($0)" } ?? "-")]) }
        (refusal, gaveUpMs) = (cause, EventLoop.nowMs())
    }

    private var tookMs: Int? { beginning.map { EventLoop.nowMs() - $0.atMs } }

    mutating func attemptFailed(_ why: String, retryMs: Int) {
        if !hasFailed { AuditLog.node.add("the snapshot broke off; it is tried until it is whole, and the log tells why", []) }
        hasFailed = true
        context.measures.snapshotsFailed += 1
        context.log.warning("the snapshot broke off; retrying", ["why": why, "retry_ms": "\(retryMs)"])
    }

    mutating func ended(at position: Position) {
        if let tookMs { context.measures.snapshotsTaken.add(microseconds: tookMs * 1000) }
        context.log.record(
            "the snapshot is in use",
            [
                "position": "\(position)", "took_ms": tookMs.map { "\($0)" } ?? "-", "why": beginning?.why ?? "-",
                "from_node": donor.map { "\($0)" } ?? "-",
            ])
        (beginning, refusal) = (nil, nil)
    }
}
