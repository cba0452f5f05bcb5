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
        // Histories reuse GTIDs, so a GTID from a live cluster means its own history.
        let isTime: Bool = if case .time = request.target { true } else { false }
        if request.history ?? current.id == current.id {
            do throws(OperationFailure) {
                try self.init(among: [current], request)
                return
            } catch {
                guard request.history == nil else { throw error }
                guard isTime else {
                    throw Self.hint(atOtherHistories: request, beside: current).map(error.adding) ?? error
                }
            }
        }
        try self.init(among: try History.all(in: current.repository, only: request.history), request)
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
        var candidates: [(history: History, bases: [History.Base])] = []
        var windows: [String] = []
        var latest: (time: Moment, id: String)?
        for (history, bases) in zip(
            histories,
            try histories.concurrentMap { history throws(OperationFailure) in try history.bases() }
        ) {
            // A clock that was set back can make a history end before its own beginning.
            let end: (time: Moment, id: String) = (
                max(history.endTime, bases.first { !$0.isFromFuture }?.time ?? history.endTime), history.id
            )
            latest = latest.flatMap { $0 > end ? $0 : nil } ?? end
            guard let first = bases.first else { continue }
            windows.append(
                """
                history \(history.id) reaches from \(first.time.text) (\(first.position)) to \(history.endTime.text) \
                (\(history.end))
                """
            )
            var usable: [History.Base] = bases.filter {
                request.base ?? $0.name == $0.name && Self.leads(from: $0, to: request.target, in: history)
            }
            // A base backup from a slow clock is later in the log than its time says.
            if case .time = request.target { usable.sort { $0.time < $1.time } }
            if !usable.isEmpty { candidates.append((history, usable)) }
        }
        if request.target == .latest, request.base == nil, let latest {
            guard candidates.isEmpty || candidates.contains(where: { $0.history.id == latest.id }) else {
                throw OperationFailure(
                    """
                    the latest history \(latest.id) has no base backup; choose an earlier one with --history: \
                    \(windows.joined(separator: "; "))
                    """
                )
            }
            candidates.removeAll { !Self.mayBeLatest($0.history, beside: latest.id, in: histories) }
        }
        guard candidates.count == 1, let (history, bases) = candidates.first, let base = bases.last else {
            let problem: String =
                candidates.isEmpty
                ? "the repository cannot restore that moment\(request.base.map { " from the base backup \($0)" } ?? "")"
                : "several histories have that moment; choose one with --history"
            let none: String = "it has no base backup\(request.history.map { " of history \($0)" } ?? "")"
            throw OperationFailure("\(problem): " + (windows.isEmpty ? none : windows.joined(separator: "; ")))
        }
        self.history = history
        self.base = base
        target = request.target
        skipped = Set(request.skipped).sorted { $0.sequence < $1.sequence }
        skippedTables = request.skippedTables
        alternative = bases.dropLast().last
        guard let first = skipped.first, first.sequence <= base.position.sequence else { return }
        throw OperationFailure(
            "\(first) cannot be skipped, because the base backup \(base.name) at \(base.position) has its effect"
        )
    }

    /// A restored copy of a cluster can run beside it and outlast it, so only the operator knows which one is meant. A
    /// copy that has ended long before the original does not count.
    private static func mayBeLatest(_ history: History, beside latestID: String, in histories: [History]) -> Bool {
        guard history.id != latestID, let latest = histories.first(where: { $0.id == latestID }) else { return true }
        return history.overlaps(latest)
            && (history.id < latestID || latest.endTime.seconds - history.endTime.seconds < 3600)
    }

    /// A history that has been silent since a later one began has been replaced by it.
    private static func indexOfAwaitedHistory(_ target: RestoreTarget, in histories: [History]) -> Int? {
        guard case .time(let moment) = target, case let now = Moment.now.seconds, moment.seconds <= now + 2 else {
            return nil
        }
        return histories.firstIndex { history in
            history.endTime < moment && now - history.endTime.seconds <= markSecondsMax
                && !histories.contains { $0.id > history.id && $0.id > History.idPrefix(at: history.endTime) }
        }
    }

    private static func leads(from base: History.Base, to target: RestoreTarget, in history: History) -> Bool {
        switch target {
        case .latest: true
        case .time(let moment): base.time <= moment && moment <= history.endTime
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
