package import AdminAPI
package import BlockingClient
package import ClusterModel
import NodeLogging
import SystemIO

/// The history and the base backup from which a target is reached.
package struct RestorePlan: Sendable {
    /// An operator's choice of the target.
    package struct Request: Sendable {
        package var target: RestoreTarget
        /// The only history and the only base backup to consider.
        package var history: String?, base: String?
        /// The transactions to leave out.
        package var skipped: [GTID]
        /// The tables whose rows are left out once they do not fit.
        package var skippedTables: Set<QualifiedName> = []

        package init(_ target: RestoreTarget, history: String? = nil, base: String? = nil, skipped: [GTID] = []) {
            self.skipped = skipped
            self.target = target
            self.history = history
            self.base = base
        }
    }

    /// A running master writes its next mark within this time.
    private static let markSecondsMax: Int = MarkSchedule.intervalSecondsMax + 10

    package var history: History
    package let base: History.Base
    package let target: RestoreTarget
    /// The transactions to leave out, in the order of the log.
    package let skipped: [GTID]
    /// The tables whose rows are left out once they do not fit.
    package let skippedTables: Set<QualifiedName>
    /// An earlier base backup that leads to the target too.
    package let alternative: History.Base?

    /// Waits if the target is a time that the next mark of a running master will cover.
    package init(_ repository: Repository, _ request: Request, waiting: (String) -> Void) throws(OperationFailure) {
        var histories: [History] = try History.all(in: repository, only: request.history)
        let deadline: ContinuousClock.Instant = .now + .seconds(Self.markSecondsMax)
        while .now < deadline, let index = Self.indexOfAwaitedHistory(request.target, in: histories) {
            waiting("waiting for the cluster to confirm that it has archived that moment")
            SystemThread.pause(milliseconds: 1000)
            histories[index] = try History(repository, id: histories[index].id) ?? histories[index]
        }
        try self.init(among: histories, request)
    }

    /// For a job of the master, whose own history is chosen if several have the target.
    package init(current: History, _ request: Request) throws(OperationFailure) {
        let requestedID: String = request.history ?? current.id
        if requestedID == current.id, let plan = try Self.plan(inOwn: current, request) {
            self = plan
        } else {
            try self.init(among: try History.all(in: current.repository, only: request.history), request)
        }
    }

    /// Returns nil if the target should be sought in the other histories.
    private static func plan(inOwn current: History, _ request: Request) throws(OperationFailure) -> RestorePlan? {
        do throws(OperationFailure) { return try RestorePlan(among: [current], request) } catch {
            guard request.history == nil else { throw error }
            if case .time = request.target { return nil }
            // Histories reuse GTIDs, so a GTID from a live cluster means its own history.
            throw hint(atOtherHistories: request, beside: current).map(error.adding) ?? error
        }
    }

    private static func hint(atOtherHistories request: Request, beside current: History) -> String? {
        let others: [History] = ((try? History.all(in: current.repository, only: nil)) ?? []).filter {
            $0.id != current.id
        }
        let options: [String] = others.filter { (try? RestorePlan(among: [$0], request)) != nil }.map {
            "--history \($0.id)"
        }
        return options.isEmpty
            ? nil : "if you mean that GTID in an earlier history, add \(options.joined(separator: " or "))"
    }

    private init(among histories: [History], _ request: Request) throws(OperationFailure) {
        let choice: BackupChoice = try BackupChoice(among: histories, request)
        history = choice.history
        base = choice.base
        alternative = choice.alternative
        target = request.target
        skipped = Set(request.skipped).sorted { $0.sequence < $1.sequence }
        skippedTables = request.skippedTables
        try requireSkippedAfterBase()
    }

    private func requireSkippedAfterBase() throws(OperationFailure) {
        guard let first = skipped.first, first.sequence <= base.position.sequence else { return }
        throw OperationFailure(
            "\(first) cannot be skipped, because the base backup \(base.name) at \(base.position) has its effect"
        )
    }

    /// A history that has been silent since a later one began has been replaced by it.
    private static func indexOfAwaitedHistory(_ target: RestoreTarget, in histories: [History]) -> Int? {
        let now: Int = Moment.now.seconds
        guard case .time(let moment) = target, moment.seconds <= now + 2 else { return nil }
        return histories.firstIndex { history in
            history.endTime < moment && now - history.endTime.seconds <= markSecondsMax
                && !histories.contains { $0.id > history.id && $0.id > History.idPrefix(at: history.endTime) }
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

    /// The number of transactions to replay. For a time, it assumes that writes were even.
    package var estimatedTransactionCount: Int {
        func count(upTo sequence: UInt64) -> Int { Int(clamping: sequence) - Int(clamping: base.position.sequence) }
        switch target {
        case .latest: return count(upTo: history.end.sequence)
        case .through(let gtid), .before(let gtid): return count(upTo: gtid.sequence)
        case .time(let moment):
            let share: Double =
                Double(moment.seconds - base.time.seconds) / Double(max(1, history.endTime.seconds - base.time.seconds))
            return Int(Double(count(upTo: history.end.sequence)) * min(1, max(0, share)))
        }
    }
}
