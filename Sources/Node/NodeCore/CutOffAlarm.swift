package import AdminAPI
package import ClusterModel
import DataDirectory
package import EventLoop
import NodeLogging
package import SystemIO

/// Reports that this node has given up writes which clients may have seen acknowledged, until an operator runs
/// `.acknowledge`.
@LoopActor package struct CutOffAlarm {
    private let context: NodeContext

    package init(_ context: NodeContext) { self.context = context }

    private var record: CutOffWrites? { context.directory.state.cutOffWrites }
    package var isRaised: Bool { record != nil }

    /// Call this before the writes after `position` are removed. The earliest position stays until it is acknowledged.
    package func raise(after position: Position, why: String) throws(SystemError) {
        guard record.map({ position < $0.keptPosition }) ?? true else { return }
        try context.directory.store(cutOff: CutOffWrites(after: position, atUnixMs: WallClock.unixTimeMs()))
        audit(after: position, why: why)
    }

    package func audit(after position: Position, why: String) {
        context.log.logAndAudit("acknowledged writes are cut off", ["after": "\(position)", "why": why], as: .error)
    }

    /// Returns whether the alarm was raised.
    package func acknowledge() throws(SystemError) -> Bool {
        guard let record else { return false }
        try context.directory.store(cutOff: nil)
        context.log.logAndAudit("the cut-off writes were acknowledged", ["after": "\(record.keptPosition)"])
        return true
    }

    package var statusField: StatusField {
        StatusField(
            "writes.cut_off",
            record.map { "after \($0.keptPosition), at \(WallClock.iso8601Timestamp($0.atUnixMs))" } ?? "none"
        )
    }

    package var healthProblem: String? {
        record.map {
            "Writes that may have been acknowledged to clients were cut off after \($0.keptPosition), at "
                + "\(WallClock.iso8601Timestamp($0.atUnixMs)). "
                    + """
                    Recover what you need from \(context.directory.path)/cut-off on node \(context.id), then run \
                    ddbnode acknowledge.
                    """
        }
    }
}
