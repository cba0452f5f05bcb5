import BinlogFormat
import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeCore
import NodeLogging
import Replication
import ReplicationLog
import SystemIO

/// Compares the slave's tables with the shapes of the rows at which the `ShapeGate` has stopped.
///
/// A difference is an apply failure, so the slave keeps acknowledging and rebuilds itself. The comparison is repeated
/// meanwhile, because an operator may correct the table.
@LoopActor final class ShapeChecker {
    private static let retryMs: Int = 500
    private static let recheckMs: Int = 2000
    private static let waitMs: Int = 60_000

    /// The failure that a table with another shape causes.
    private(set) var mismatch: ApplyFailure?

    private let context: NodeContext
    private let window: ApplyWindow
    /// The check in progress. Cancelling it ends all of its steps.
    private var task: Task<Void, Never>?
    private var checkedSequence: UInt64 = 0

    init(_ context: NodeContext, _ window: ApplyWindow) {
        self.context = context
        self.window = window
    }

    func cancel() {
        task.take()?.cancel()
        mismatch = nil
        window.shapeApproval = nil
    }

    func examine(_ check: ShapeCheck) {
        // After a failure, the database asks for earlier transactions again, and the check in progress would wait for
        // those forever.
        guard task == nil || check.gtid.sequence < checkedSequence, window.shapeApproval?.gtid != check.gtid else {
            return
        }
        task?.cancel()
        checkedSequence = check.gtid.sequence
        task = Task {
            await awaitApplied(check.ddlSequence)
            let approval: ShapeApproval? = check.shapes.isEmpty ? nil : await awaitApproval(of: check)
            guard !Task.isCancelled else { return }
            task = nil
            if mismatch.take() != nil { context.log.notice("the table has the shape of the master's rows again") }
            if let approval { window.shapeApproval = approval }
            window.onOpened()
        }
    }

    /// Returns nil if the check is cancelled.
    private func awaitApproval(of check: ShapeCheck) async -> ShapeApproval? {
        var stamps: [TableShape: FileStamp?] = [:]
        var remaining: ArraySlice<TableShape> = check.shapes[...]
        while let shape = remaining.first, !Task.isCancelled {
            guard let table = try? await context.database.shapes.readTable(of: shape) else {
                await context.loop.sleep(milliseconds: Self.retryMs)
                continue
            }
            if let difference = shape.difference(from: table.columns) {
                // A snapshot must be later than the last transaction that the database can apply.
                await awaitApplied(check.gtid.sequence - 1)
                report(difference)
                await context.loop.sleep(milliseconds: Self.recheckMs)
                continue
            }
            if !table.columns.isEmpty { stamps.updateValue(table.stamp, forKey: shape) }
            remaining.removeFirst()
        }
        return remaining.isEmpty ? ShapeApproval(gtid: check.gtid, stamps: stamps) : nil
    }

    private func report(_ difference: String) {
        let failure: ApplyFailure = ApplyFailure(
            error: 0,
            explanation: difference,
            after: context.appliedPosition.value,
            isLasting: true
        )
        guard !Task.isCancelled, failure != mismatch else { return }
        mismatch = failure
        context.log.logAndAudit("a table has another shape than the master's rows", ["what": difference], as: .error)
    }

    private func awaitApplied(_ sequence: UInt64) async {
        while !Task.isCancelled {
            if await context.appliedPosition.reaches(sequence: sequence, withinMs: Self.waitMs, on: context.loop) {
                return
            }
        }
    }
}
