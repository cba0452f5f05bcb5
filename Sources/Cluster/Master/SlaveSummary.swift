import ClusterModel
import Consensus
import Replication

/// The master's view of an admitted slave or witness that is connected now.
struct SlaveSummary {
    let member: Member
    var isWitness: Bool = false
    /// Whether its log is known to be a prefix of the master's.
    var hasMatchingLog: Bool = true
    var state: MemberState
    var received: Position
    var applied: Position
    var hasManualFailover: Bool = false
    var applyFailureReason: String?
    var reportedProblem: String?
    var hasPlannedLag: Bool = false
    var isInPreferredSite: Bool = false
    var series: ServerSeries?
    /// Whether a comparison has found it to differ from the master.
    var isDifferent: Bool = false

    /// The longer log counts first, and then the part of it that is applied.
    func isBehind(_ other: SlaveSummary) -> Bool { (received, applied) < (other.received, other.applied) }
}
