package import BlockingClient
package import ClusterModel

/// The history and the base backup from which a target is reached.
package struct RestorePlan: Sendable {
    package let history: History
    package let base: History.Base
    package let target: RestoreTarget

    /// - Parameters:
    ///   - id: the only history to consider.
    ///   - preferred: the history to choose if several have the target.
    package init(
        _ repository: Repository, target: RestoreTarget, history id: String? = nil, preferring preferred: String? = nil
    )
        throws(OperationFailure)
    {
        var candidates: [(history: History, base: History.Base)] = []
        var windows: [String] = []
        // Histories reuse GTIDs, so a GTID from a live cluster means its own history.
        let namesGTID = if case .time = target { false } else { target != .latest }
        let histories = try repository.histories(only: id ?? (namesGTID ? preferred : nil))
        var latest: (time: Moment, id: String)?
        for history in histories {
            let bases = try history.bases()
            // A clock that was set back can make a history end before its own beginning.
            let end = (
                time: max(history.endTime, bases.first { !$0.isFromFuture }?.time ?? history.endTime), id: history.id
            )
            latest = latest.flatMap { $0 > end ? $0 : nil } ?? end
            guard let first = bases.first else { continue }
            let last = max(history.endTime, bases.last?.time ?? first.time)
            windows.append(
                "history \(history.id) reaches from \(first.time.text) (\(first.position)) to \(last.text) (\(history.end))"
            )
            let usable = bases.filter { Self.leads(from: $0, to: target, in: history) }
            // A base backup from a slow clock is later in the log than its time says.
            let base = if case .time = target { usable.reversed().max { $0.time < $1.time } } else { usable.last }
            if let base { candidates.append((history, base)) }
        }
        if let own = candidates.first(where: { $0.history.id == preferred }) { candidates = [own] }
        if target == .latest, let latest {
            guard candidates.isEmpty || candidates.contains(where: { $0.history.id == latest.id }) else {
                throw OperationFailure(
                    "the latest history \(latest.id) has no base backup; choose an earlier one with --history: \(windows.joined(separator: "; "))"
                )
            }
            candidates.removeAll { $0.history.id != latest.id }
        }
        guard candidates.count == 1, let chosen = candidates.first else {
            let problem =
                candidates.isEmpty
                ? "the repository cannot restore that moment"
                : "several histories have that moment; choose one with --history"
            throw OperationFailure(
                "\(problem): "
                    + (windows.isEmpty
                        ? "it has no base backup\(id.map { " of history \($0)" } ?? "")"
                        : windows.joined(separator: "; ")))
        }
        history = chosen.history
        base = chosen.base
        self.target = target
    }

    private static func leads(from base: History.Base, to target: RestoreTarget, in history: History) -> Bool {
        switch target {
        case .latest: true
        case .time(let moment): base.time <= moment && moment <= max(history.endTime, base.time)
        case .through(let gtid):
            base.position.gtid == gtid || base.position < Position(gtid) && Position(gtid) <= history.end
        case .before(let gtid): base.position < Position(gtid) && Position(gtid) <= history.end
        }
    }

    /// Whether the restore includes a transaction. Throws if the target names another transaction with its sequence
    /// number.
    package func includes(_ gtid: GTID, committed: Moment) throws(OperationFailure) -> Bool {
        switch target {
        case .latest: return true
        case .time(let moment): return committed <= moment
        case .through(let wanted), .before(let wanted):
            guard wanted.sequence != gtid.sequence || wanted == gtid else {
                throw OperationFailure("the history has \(gtid) instead of \(wanted)")
            }
            return gtid.sequence < wanted.sequence || target == .through(gtid)
        }
    }

    /// Whether nothing after this position is needed.
    package func isComplete(at position: Position) -> Bool { position.gtid.map { target == .through($0) } ?? false }
}
