import ClusterModel
import EventLoop
import NodeCore
import NodeLogging
import Telemetry

/// Puts on record why a slave took a snapshot, and how long that took.
@LoopActor struct SnapshotRecord {
    let context: NodeContext
    /// Nil where it began before the node's start.
    var beginning: (atMs: Int, why: String)?
    var hasFailed = false

    mutating func began(_ why: String) {
        (beginning, hasFailed) = ((EventLoop.nowMs(), why), false)
        context.log.record("taking a snapshot", ["why": why])
    }

    mutating func brokeOff(_ why: String, retryMs: Int) {
        if !hasFailed { AuditLog.node.add("the snapshot broke off; it is tried until it is whole, and the log tells why", []) }
        hasFailed = true
        context.measures.snapshotsFailed += 1
        context.log.warning("the snapshot broke off; it is begun again", ["why": why, "retry_ms": "\(retryMs)"])
    }

    mutating func ended(at position: Position) {
        let tookMs = beginning.map { EventLoop.nowMs() - $0.atMs }
        if let tookMs { context.measures.snapshotsTaken.add(microseconds: tookMs * 1000) }
        context.log.record(
            "the snapshot is in use", ["position": "\(position)", "took_ms": tookMs.map { "\($0)" } ?? "-", "why": beginning?.why ?? "-"])
        beginning = nil
    }
}
