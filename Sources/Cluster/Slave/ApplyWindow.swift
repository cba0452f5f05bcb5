import BinlogFormat
import ClusterModel
import EventLoop
import LocalDatabase
import NodeCore
import Replication
import ReplicationLog

/// Determines how much of the journal the local binlog server sends to the database, and in which form.
@LoopActor final class ApplyWindow {
    /// The components that may stop the database at a position.
    enum Holder: Hashable { case verification, binlogRestart, bulkChange }

    /// The last sequence number that the database may apply.
    var sequenceLimit: UInt64 = 0 { didSet { if sequenceLimit != oldValue { update() } } }
    var options: ApplyPlanner.Options = ApplyPlanner.Options()
    var hasReaders: Bool = false
    /// The latest one, which every reader receives.
    var shapeApproval: ShapeApproval?
    /// Called when more may be sent.
    var onOpened: @LoopActor () -> Void = {}

    private let scope: RoleScope
    private let journal: Journal
    private let appliedPosition: AppliedPosition
    private var holds: [Holder: UInt64] = [:]
    private var pacer = ApplyPacer()
    private var gatherTimer: RoleScope.Timer?
    private var newestSegmentNumber: UInt32?
    /// The limits that no planner has received yet.
    private var newRowLimits: [TableMap.Name: Int] = [:]

    init(_ scope: RoleScope, _ journal: Journal, _ appliedPosition: AppliedPosition) {
        self.scope = scope
        self.journal = journal
        self.appliedPosition = appliedPosition
    }

    /// No later transaction has been sent.
    var lastSendableSequence: UInt64 { pacer.releasedSequence }

    var isHeld: Bool { !holds.isEmpty }

    func heldSequence(by holder: Holder) -> UInt64? { holds[holder] }

    /// Sends nothing after `sequence`. Nil ends the hold.
    func hold(at sequence: UInt64?, by holder: Holder) {
        holds[holder] = sequence
        update()
    }

    /// Lets the planner send the bulk change. It asks again only for transactions that reach the new row limits.
    func approve(_ change: BulkChange, rowLimits: [TableMap.Name: Int]) {
        options.approvedSequence = change.gtid.sequence
        newRowLimits.merge(rowLimits) { $1 }
        onOpened()
    }

    /// Call this before each read.
    func configure(_ reader: JournalReader) {
        options.mergeCountMax = pacer.mergeCountMax
        reader.planner?.options = options
        reader.shapeGate?.appliedSequence = appliedPosition.value.sequence
        if let shapeApproval { reader.shapeGate?.approve(shapeApproval) }
        guard !newRowLimits.isEmpty else { return }
        reader.planner?.rowLimits.merge(newRowLimits) { $1 }
        newRowLimits = [:]
    }

    /// Call this when the journal or the applied position has changed, or a client has begun to wait.
    func update() {
        let before = pacer.releasedSequence
        let limit = min(sequenceLimit, journal.writtenPosition.sequence, holds.values.min() ?? .max)
        let applied = appliedPosition.value.sequence
        let isUrgent = !options.omitsBinlog || isHeld || hasReaders || appliedPosition.hasWaiters
        if let delayMs = pacer.update(limit: limit, applied: applied, isUrgent: isUrgent, nowMs: EventLoop.nowMs()),
            gatherTimer == nil
        {
            gatherTimer = scope.after(milliseconds: delayMs) { [weak self] in
                self?.gatherTimer = nil
                self?.update()
            }
        }
        // A reader must also move on to a new file, because the one before it may be purged.
        let segmentNumber = journal.index.segments.last?.number
        guard pacer.releasedSequence > before || segmentNumber != newestSegmentNumber else { return }
        newestSegmentNumber = segmentNumber
        onOpened()
    }
}
