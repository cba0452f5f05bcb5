package import ClusterModel

/// The state of a node that receives a `SplitClaim`, and the rules that decide which side gives way.
///
/// A side that has acknowledged clients' writes never loses to one that has not. If both have, the forced side wins,
/// unless the other side's master has served throughout. A node gives way on the other side's word only that it *has*
/// writes, which stays true. That it has none itself is checked in the same step in which it gives way.
package struct ExcludedNode: Sendable {
    package enum Role: Sendable {
        /// `leader` is the last leader that the node knew, and `silentMs` the time since it heard from one, or since it
        /// started.
        case follower(leader: NodeID?, silentMs: Int)
        case leader(Leader)
    }

    package struct Leader: Sendable {
        /// Whether the leader serves, and is in contact with enough nodes to commit and to win another election.
        package let isWorking: Bool
        /// See `Tenure.servedMs`.
        package let servedMs: Int?
        package let lastClientCommit: Position?
        /// If this leader's side was forced too and excludes the claimant: its split, and its own
        /// `SplitClaim.lastWrite`.
        package let rivalClaim: (split: Split, lastWrite: UInt64?)?

        package init(
            isWorking: Bool,
            servedMs: Int?,
            lastClientCommit: Position?,
            rivalClaim: (split: Split, lastWrite: UInt64?)? = nil
        ) {
            self.isWorking = isWorking
            self.servedMs = servedMs
            self.lastClientCommit = lastClientCommit
            self.rivalClaim = rivalClaim
        }
    }

    /// A follower with writes waits this many election timeouts for a master of its own side, which would decide with
    /// more knowledge.
    private static let leaderWaitTimeouts: Int = 3

    private let epoch: Epoch
    private let history: LogHistory
    private let role: Role
    private let electionTimeoutMs: Int

    package init(epoch: Epoch, history: LogHistory, role: Role, electionTimeoutMs: Int) {
        self.epoch = epoch
        self.history = history
        self.role = role
        self.electionTimeoutMs = electionTimeoutMs
    }

    /// Whether this node has entries that the forced side lacks, and that may have been acknowledged to clients.
    package func hasWrites(missingFrom claim: SplitClaim, _ split: Split) -> Bool {
        history.lastWrite(after: commonSequence(claim), since: split.firstEpochAtRisk) != nil
    }

    private func commonSequence(_ claim: SplitClaim) -> UInt64 {
        claim.history.resumePoint(for: history)?.sequence ?? 0
    }

    /// - Parameter list: The forced side's member list.
    package func decide(_ claim: SplitClaim, _ split: Split, _ list: MemberList) -> SplitVerdict {
        let common: UInt64 = commonSequence(claim)
        func isAfterFork(_ sequence: UInt64?) -> Bool { sequence.map { $0 > common } ?? false }
        let theyWrote: Bool = isAfterFork(claim.lastWrite)
        let weWrote: Bool = hasWrites(missingFrom: claim, split)
        // The winner's epoch must be the later one, so that its votes, lists and entries prevail over all that the
        // loser has sent.
        let join: SplitVerdict = claim.epoch > epoch ? .join : .outbid
        switch role {
        case .follower(let leader, let silentMs):
            let hasLeaderJoined: Bool =
                leader.map { list.memberSet.member($0) != nil && !split.excluded.contains($0) } ?? false
            let waitMs: Int = (weWrote ? Self.leaderWaitTimeouts : leader == nil ? 0 : 1) * electionTimeoutMs
            if !hasLeaderJoined, silentMs < waitMs { return .wait }
        case .leader(let leader):
            if let rival = leader.rivalClaim {
                // Both sides were forced, and both make claims. If neither or both have written, the later promotion
                // wins.
                let isLater: Bool =
                    (rival.split.beganAtUnixMs, rival.split.id.serverID) > (split.beganAtUnixMs, split.id.serverID)
                let hasWritten: Bool = isAfterFork(rival.lastWrite)
                if theyWrote { return hasWritten && isLater ? .wait : join }
                return leader.isWorking && (hasWritten || isLater) ? .yieldIfUnwritten : .wait
            }
            if !theyWrote, leader.isWorking { return .yieldIfUnwritten }
            if let servedMs = leader.servedMs, let ageMs = claim.ageMs, servedMs >= ageMs,
                isAfterFork(leader.lastClientCommit?.sequence)
            {
                return leader.isWorking ? .yield : .wait
            }
        }
        return weWrote && !theyWrote ? .keepsWrites : join
    }
}

extension MemberList {
    /// Whether the forced side can give way in one step. With three voters, the others could elect a master that
    /// continues without it.
    package var mayYield: Bool { memberSet.voters.count < 3 }
}
