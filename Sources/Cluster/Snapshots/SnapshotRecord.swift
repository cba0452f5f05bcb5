import ClusterModel
import EventLoop
import NodeCore
import NodeLogging
import Telemetry

/// Puts on record why a slave took a snapshot, and how long that took.
@LoopActor struct SnapshotRecord {
    private static let causeMax = 300
    /// One that begins so soon after the last was given up belongs to the same incident.
    private static let againMs = 120_000

    let context: NodeContext
    /// Nil where it began before the node's start.
    var beginning: (atMs: Int, why: String)?
    /// Who gave the copy that is whole.
    var donor: NodeID?
    var hasFailed = false
    /// Why the last one was given up. While that lasts the same comes every minute, and would push all else off the record.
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
        // What a program printed follows the first line, and is for the log alone.
        let cause = String(why.prefix { $0 != "\n" }.prefix(Self.causeMax))
        if refusal != cause { AuditLog.node.add(event, [("why", cause), ("took_ms", tookMs.map { "\($0)" } ?? "-")]) }
        (refusal, gaveUpMs) = (cause, EventLoop.nowMs())
    }

    private var tookMs: Int? { beginning.map { EventLoop.nowMs() - $0.atMs } }

    mutating func brokeOff(_ why: String, retryMs: Int) {
        if !hasFailed { AuditLog.node.add("the snapshot broke off; it is tried until it is whole, and the log tells why", []) }
        hasFailed = true
        context.measures.snapshotsFailed += 1
        context.log.warning("the snapshot broke off; it is begun again", ["why": why, "retry_ms": "\(retryMs)"])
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
