package import ClusterModel
package import Consensus

/// Decides which slaves could replace the master now.
package struct FailoverCandidates {
    let master: NodeID
    let memberSet: MemberSet
    let slaves: [SlaveSummary]
    /// The position of the epoch's marker while the master is taking over, and nil afterwards.
    var takeoverEnd: Position?
    /// The series of MariaDB that the next master should have.
    var series: ServerSeries?

    /// The most up-to-date voter among the slaves that report a healthy state, and may take over without an operator.
    package var best: Member? {
        // During a takeover, a slave that lacks part of this node's log could depose this node but could not win.
        let needed: Position = takeoverEnd ?? .start
        let able: [SlaveSummary] = voters.filter {
            $0.state.isReplicating && $0.received >= needed && !$0.hasManualFailover
        }
        // A slave that differs is the last resort of a master that cannot stay.
        return mostUpToDate(of: able.filter { !$0.isDifferent }) ?? mostUpToDate(of: able)
    }

    /// The best candidate, if it has the wanted series.
    var bestOfSeries: Member? {
        best.flatMap { best in slaves.contains { $0.member.id == best.id && hasWantedSeries($0) } ? best : nil }
    }

    /// The voters that report no problem and may take over without an operator, the most up-to-date one first.
    package var healthy: [(id: NodeID, isInPreferredSite: Bool, series: ServerSeries?)] {
        voters.filter {
            $0.state.isReplicating && $0.reportedProblem == nil && !$0.hasManualFailover && !$0.isDifferent
        }
        .sorted { $1.isBehind($0) }.map { ($0.member.id, $0.isInPreferredSite, $0.series ?? series) }
    }

    /// During a takeover: the best candidate, if it has applied the whole log.
    var bestIfCaughtUp: Member? {
        guard let takeoverEnd, let best = bestOfSeries else { return nil }
        return slaves.contains { $0.member.id == best.id && $0.applied >= takeoverEnd && !$0.isDifferent } ? best : nil
    }

    /// The applied positions of the slaves that could be elected if this master failed now.
    var electable: [NodeID: Position] {
        let voting: [SlaveSummary] = slaves.filter { $0.hasMatchingLog && memberSet.voters.contains($0.member.id) }
        guard takeoverEnd == nil, voting.count >= memberSet.majoritySize else { return [:] }
        let able: [SlaveSummary] = voting.filter { !$0.isWitness && $0.state.isReplicating }
        return Dictionary(able.map { ($0.member.id, $0.applied) }, uniquingKeysWith: max)
    }

    /// Returns the error for a switchover to slave `id` if its database cannot apply the log.
    package func applyFailure(of id: NodeID) -> ReplyError? {
        guard let reason = slaves.first(where: { $0.member.id == id })?.applyFailureReason else { return nil }
        return ReplyError(
            .notReady,
            "node \(id) can't be master now, since it is apply-failed: \(reason). Its .status shows the remedy; "
                + ".switchover without a node chooses one that can apply"
        )
    }

    /// Returns the switchover target: the node `id`, or the most up-to-date slave if `id` is nil.
    package func switchoverTarget(_ id: NodeID?) throws(ReplyError) -> Member {
        guard let id else { return try anyTarget() }
        guard id != master else { throw ReplyError(.badRequest, "node \(master) is master already") }
        guard let found = memberSet.member(id) else {
            throw ReplyError(.unknownNode, "no node \(id) that could be master; .nodes lists the slaves")
        }
        guard voters.contains(where: { $0.member.id == id }) else {
            throw ReplyError(
                .notReady,
                "node \(id) can't be master now: it must vote and be streaming; .nodes shows its state"
            )
        }
        if let error = applyFailure(of: id) { throw error }
        guard !voters.contains(where: { $0.member.id == id && $0.isDifferent }) else {
            throw Self.differenceError(of: id)
        }
        if let series, let new = voters.first(where: { $0.member.id == id })?.series, new > series,
            let older = bestOfSeries
        {
            throw ReplyError(
                .badRequest,
                """
                node \(id) has MariaDB \(new), which node \(older.id) with \(series) may be unable to follow; switch \
                over to node \(older.id), or run ddbnode upgrade
                """
            )
        }
        return found
    }

    private func anyTarget() throws(ReplyError) -> Member {
        let applying: [SlaveSummary] = voters.filter { $0.applyFailureReason == nil }
        if let best = mostUpToDate(of: applying.filter { !$0.isDifferent }) { return best }
        if let different = applying.first { throw Self.differenceError(of: different.member.id) }
        let failures: [String] = voters.compactMap { slave in
            slave.applyFailureReason.map { "; node \(slave.member.id) is apply-failed: \($0)" }
        }
        throw ReplyError(
            .notReady,
            "no slave could be master now: none votes, is streaming and can apply\(failures.first ?? "")"
        )
    }

    private static func differenceError(of id: NodeID) -> ReplyError {
        ReplyError(
            .notReady,
            "node \(id) can't be master now, since it differs from this one; run .rebuild on it, and see .status"
        )
    }

    private var voters: [SlaveSummary] {
        slaves.filter { $0.hasMatchingLog && memberSet.member($0.member.id)?.kind == .voter }
    }

    private func hasWantedSeries(_ slave: SlaveSummary) -> Bool {
        guard let series, let slaveSeries = slave.series else { return true }
        return slaveSeries == series
    }

    /// A slave of another series is the last resort.
    private func mostUpToDate(of slaves: [SlaveSummary]) -> Member? {
        (slaves.contains(where: hasWantedSeries) ? slaves.filter(hasWantedSeries) : slaves).max { $0.isBehind($1) }
            .flatMap {
                memberSet.member($0.member.id)
            }
    }
}
