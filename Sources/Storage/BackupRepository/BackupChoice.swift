import BlockingClient
import ClusterModel

/// Chooses the history and the base backup for a restore. If several histories could be meant, the operator must name
/// one.
struct BackupChoice {
    let history: History
    /// The last base backup that leads to the target, and the one before it.
    let base: History.Base
    let alternative: History.Base?

    init(among histories: [History], _ request: RestorePlan.Request) throws(OperationFailure) {
        let all: [Candidate] = try histories.concurrentMap { history throws(OperationFailure) in
            Candidate(history: history, bases: try history.bases())
        }
        var suitable: [Candidate] = all.compactMap { $0.keepingUsableBases(for: request) }
        if request.target == .latest, request.base == nil {
            suitable = try Self.keepingLatest(of: suitable, among: all)
        }
        guard suitable.count <= 1 else {
            throw Self.failure("several histories have that moment; choose one with --history", all, request)
        }
        guard let chosen = suitable.first, let base = chosen.bases.last else {
            let origin: String = request.base.map { " from the base backup \($0)" } ?? ""
            throw Self.failure("the repository cannot restore that moment\(origin)", all, request)
        }
        history = chosen.history
        self.base = base
        alternative = chosen.bases.dropLast().last
    }

    /// Keeps the history that ends last, and those that may have run beside it. An earlier history never stands in for
    /// a latest one that has no base backup.
    private static func keepingLatest(of suitable: [Candidate], among all: [Candidate]) throws(OperationFailure)
        -> [Candidate]
    {
        let latest: History? = all.max { ($0.endTime, $0.history.id) < ($1.endTime, $1.history.id) }?.history
        guard let latest, !suitable.isEmpty else { return [] }
        guard suitable.contains(where: { $0.history.id == latest.id }) else {
            throw OperationFailure(
                """
                the latest history \(latest.id) has no base backup; choose an earlier one with --history: \
                \(windows(of: all))
                """
            )
        }
        return suitable.filter { $0.history.id == latest.id || mayBeMeant($0.history, insteadOf: latest) }
    }

    /// A restored copy of a cluster can run beside it and outlast it, so only the operator knows which one is meant. A
    /// copy that has ended long before the original does not count.
    private static func mayBeMeant(_ history: History, insteadOf latest: History) -> Bool {
        let isOriginal: Bool = history.id < latest.id
        let hasEndedLongBefore: Bool = latest.endTime.seconds - history.endTime.seconds >= 3600
        return history.overlaps(latest) && (isOriginal || !hasEndedLongBefore)
    }

    /// The message says what the repository can restore instead.
    private static func failure(_ problem: String, _ all: [Candidate], _ request: RestorePlan.Request)
        -> OperationFailure
    {
        guard all.allSatisfy(\.bases.isEmpty) else { return OperationFailure("\(problem): \(windows(of: all))") }
        let scope: String = request.history.map { " of history \($0)" } ?? ""
        return OperationFailure("\(problem): it has no base backup\(scope)")
    }

    private static func windows(of all: [Candidate]) -> String { all.compactMap(\.window).joined(separator: "; ") }
}

/// A history with its base backups, earliest first.
private struct Candidate: Sendable {
    let history: History
    let bases: [History.Base]

    /// A clock that was set back can make a history end before its own beginning.
    var endTime: Moment {
        guard let first = bases.first(where: { !$0.isFromFuture }) else { return history.endTime }
        return max(history.endTime, first.time)
    }

    /// The range that can be restored, for messages. It is nil without a base backup.
    var window: String? {
        bases.first.map { first in
            """
            history \(history.id) reaches from \(first.time.text) (\(first.position)) to \(history.endTime.text) \
            (\(history.end))
            """
        }
    }

    /// Returns nil if no base backup that the request allows leads to its target.
    func keepingUsableBases(for request: RestorePlan.Request) -> Candidate? {
        let allowed: [History.Base] = bases.filter { request.base == nil || $0.name == request.base }
        var usable: [History.Base] = allowed.filter { leads(from: $0, to: request.target) }
        // A base backup from a slow clock is later in the log than its time says.
        if case .time = request.target { usable.sort { $0.time < $1.time } }
        return usable.isEmpty ? nil : Candidate(history: history, bases: usable)
    }

    private func leads(from base: History.Base, to target: RestoreTarget) -> Bool {
        switch target {
        case .latest: true
        case .time(let moment): base.time <= moment && moment <= history.endTime
        case .through(let gtid): base.position.gtid == gtid || isArchived(gtid, after: base)
        case .before(let gtid): isArchived(gtid, after: base)
        }
    }

    private func isArchived(_ gtid: GTID, after base: History.Base) -> Bool {
        base.position < Position(gtid) && Position(gtid) <= history.end
    }
}
