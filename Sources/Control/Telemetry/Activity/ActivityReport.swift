import ClusterModel
package import JSONCoding

/// A resolution at which the history is stored.
package struct ActivityLevel: Equatable, Sendable {
    package static let keptSecondsMax: Int = 7 * 86_400
    /// The finest comes first.
    package static let all: [ActivityLevel] = [
        ActivityLevel(seconds: 10, keptSeconds: 3600), ActivityLevel(seconds: 60, keptSeconds: 86_400),
        ActivityLevel(seconds: 600, keptSeconds: keptSecondsMax),
        ActivityLevel(seconds: 3600, keptSeconds: keptSecondsMax),
    ]
    private static let stepsMax: Int = 180

    package let seconds: Int, keptSeconds: Int

    package func start(of unixSeconds: Int) -> Int { unixSeconds - unixSeconds % seconds }

    /// Returns the whole steps that cover a period, at the finest level that still has it. Nil if nothing of it is
    /// kept.
    package static func covering(since: Int, until: Int, now: Int) -> ActivityPeriod? {
        let since: Int = max(since, now - keptSecondsMax)
        let until: Int = min(until, now + 1)
        guard since < until else { return nil }
        let level: ActivityLevel =
            all.first { now - since <= $0.keptSeconds && until - since <= stepsMax * $0.seconds + 1 }
            ?? all[all.count - 1]
        return ActivityPeriod(
            since: level.start(of: since),
            until: level.start(of: until - 1) + level.seconds,
            stepSeconds: level.seconds
        )
    }
}

/// The times are Unix seconds, and `until` is not included.
package struct ActivityPeriod: Equatable, Codable, Sendable { package let since: Int, until: Int, stepSeconds: Int }

/// Where the time of a period went, on one node or on all.
package struct ActivityReport: Equatable, Codable, Sendable {
    /// The reports of eight nodes must fit one frame.
    package static let nodesMax: Int = 8
    private static let statementsMax: Int = 30, marksMax: Int = 50

    package let period: ActivityPeriod
    package private(set) var totals: ActivityTotals = ActivityTotals()
    /// The keys are the starts of the steps.
    package private(set) var steps: [Int: TimeByCause] = [:]
    /// Sentences on what may be missing.
    package var gaps: [String] = []

    package init(_ period: ActivityPeriod) { self.period = period }

    /// Merges the copies that several nodes have of each node's report. A copy lacks what was sent while its node was
    /// away, so the largest counts.
    package init(_ period: ActivityPeriod, copies: [[Int: ActivityReport]]) {
        self.period = period
        func size(_ report: ActivityReport) -> (Int, Int) { (report.totals.time.totalUs, report.totals.marks.count) }
        for report in copies.reduce([:], { $0.merging($1) { size($0) < size($1) ? $1 : $0 } }).values {
            totals.add(report.totals)
            for (start, time) in report.steps { steps[start, default: TimeByCause()].add(time) }
        }
        trim()
    }

    package mutating func add(_ step: ActivityTotals, at start: Int) {
        totals.add(step)
        steps[start] = step.time
    }

    package mutating func trim() { totals.trim(statementsMax: Self.statementsMax, marksMax: Self.marksMax) }

    package var json: JSON {
        func time(_ seconds: Int) -> JSON { .text(Moment(seconds: seconds).text) }
        return .object([
            ("since", time(period.since)), ("until", time(period.until)), ("step_seconds", .number(period.stepSeconds)),
            ("ms_by_cause", totals.time.json),
            (
                "steps",
                .list(steps.sorted { $0.key < $1.key }.map { .object([("time", time($0)), ("ms_by_cause", $1.json)]) })
            ),
            ("statements", .list(totals.sortedStatements.map(Self.json))),
            (
                "marks",
                .list(
                    totals.marks.map {
                        .object([
                            ("time", time($0.unixSeconds)), ("kind", .text($0.kind.rawValue)), ("text", .text($0.text)),
                        ])
                    }
                )
            ),
            ("gaps", .list(gaps.map { .text($0) })),
        ])
    }

    private static func json(_ text: String, _ activity: DigestActivity) -> JSON {
        let key: ActivityKey = ActivityKey(text: text)
        let percentiles: [(String, JSON)] = [50, 95, 99].map {
            ("p\($0)_us", .number(activity.durations.percentile($0)))
        }
        let blockers: [JSON] = activity.sortedBlockers.map {
            .object([("blocker", .text($0)), ("ms", .number($1 / 1000))])
        }
        let plan: [JSON] = (activity.plan ?? []).map { row in
            .object(DigestActivity.planColumns.map { ($0.lowercased(), .text(row[$0])) })
        }
        return .object(
            [
                ("digest", .text(DigestTable.digest(of: key.statement))), ("statement", .text(key.statement)),
                ("database", .text(key.database)),
                ("total_ms", .number(activity.time.totalUs / 1000)), ("count", .number(activity.durations.count)),
                ("errors", .number(activity.errorCount)),
                ("errors_by_code", .object(activity.sortedErrorCodes.map { ($0, .number($1)) })),
                ("without_index", .number(activity.withoutIndexCount)),
            ] + percentiles + [
                ("ms_by_cause", activity.time.json), ("blockers", .list(blockers)), ("plan", .list(plan)),
            ]
        )
    }
}
