import ClusterModel
package import Telemetry

/// The text of `ddbnode top`.
package enum TopScreen {
    private static let statementsMax: Int = 12
    private static let briefStatementsMax: Int = 4
    private static let explanations: [WaitCause: String] = [
        .quorum: "Commits waited for a slave to store them. The slaves' disks or the network were slow.",
        .pool: "All connections of pool.connectionsMax were in use. The statements that were running held them.",
        .throttle: "The master slowed writes, because the slaves applied them too slowly.",
    ]

    private static func duration(us: Int) -> String {
        let (value, unit): (Double, String) =
            us >= 120_000_000
            ? (Double(us) / 6e7, "min") : us >= 1_000_000 ? (Double(us) / 1e6, "s") : (Double(us) / 1e3, "ms")
        return (value >= 10 ? "\(Int(value.rounded()))" : "\((value * 10).rounded() / 10)") + " " + unit
    }

    /// - Parameters:
    ///   - width: the number of characters in a line, or nil for no limit.
    ///   - isBrief: whether the lines must fit on a screen.
    ///   - node: the one that the operator has named.
    package static func lines(_ rows: [SessionActivity], gaps: [String], width: Int?, isBrief: Bool, node: String?)
        -> [String]
    {
        let page: TopPage = TopPage(width: width)
        guard !rows.isEmpty else {
            return page.wrapped(["No statement is running, and no transaction is open."] + gaps)
        }
        let entries: [TopPage.Entry] = rows.map { row in
            let idle: String = row.hasTableLocks == true ? "idle, locks tables" : "idle in transaction"
            let state: String = row.cause.map { $0 == .running ? $0.text : "waits: " + $0.text } ?? idle
            let blocker: String? = rows.blocker(of: row).map { $0.session.map(String.init) ?? $0.name }
            let cells: [String?] = [
                "\(row.node)", row.session.map(String.init), row.user.isEmpty ? nil : row.user,
                row.client.isEmpty ? nil : row.client, state + (row.progressPercent.map { ", \($0) %" } ?? ""),
                duration(us: 1000 * row.elapsedMs), blocker,
            ]
            return TopPage.Entry(cells: cells, key: row.key)
        }
        return rows.rootBlockers.flatMap { lines(of: $0, blocking: $1, on: page, isBrief: isBrief, node: node) }
            + page.table(["NODE", "SESSION", "USER", "FROM", "STATE", "FOR", "BLOCKED BY"], entries)
            + page.wrapped(gaps)
    }

    private static func lines(
        of blocker: SessionActivity,
        blocking waiters: [SessionActivity],
        on page: TopPage,
        isBrief: Bool,
        node: String?
    )
        -> [String]
    {
        let count: String = waiters.count == 1 ? "1 statement" : "\(waiters.count) statements"
        let wait: String = duration(us: 1000 * (waiters.map(\.elapsedMs).max() ?? 0))
        let certainty: String = waiters.allSatisfy(\.isBlockerGuessed) ? "probably " : ""
        let held: [SessionActivity.HeldStatement] = blocker.heldStatements ?? []
        let suspects: [SessionActivity.HeldStatement] = held.filter(\.isSuspect)
        let shown: [SessionActivity.HeldStatement] =
            isBrief && held.count > briefStatementsMax
            ? (suspects.isEmpty ? held : suspects).suffix(briefStatementsMax) : held
        let omission: [String] =
            shown.count == held.count ? [] : ["    ddbnode top | less shows \(held.count - shown.count) more."]
        // The description has the only statement already. The command must stay on the screen, so it comes first.
        let list: [String] =
            held.count < 2
            ? []
            : ["  Its statements were these" + (suspects.isEmpty ? ":" : ", and * can have taken the lock:")]
                + shown.flatMap { page.statement($0.text, after: $0.isSuspect ? "  * " : "    ") } + omission
        let summary: [String] = [
            "On node \(blocker.node), \(blocker.name) \(certainty)blocks \(count), the oldest for \(wait).",
            "  It is \(blocker.blockerDescription)", "  To end it, run \(blocker.killCommand(at: node))",
        ]
        return page.wrapped(summary) + list + [""]
    }

    package static func lines(_ report: ActivityReport, width: Int?) -> [String] {
        let page: TopPage = TopPage(width: width)
        let period: ActivityPeriod = report.period
        let time: TimeByCause = report.totals.time
        let span: String = "From \(Moment(seconds: period.since).text) to \(Moment(seconds: period.until).text), "
        let marks: [[String?]] = report.totals.marks.map {
            [Moment(seconds: $0.unixSeconds).text, $0.kind.rawValue, $0.text]
        }
        let changes: [String] =
            marks.isEmpty ? [] : [""] + StatusScreen.table(["ENDED AT", "CHANGE", "DETAIL"], marks.suffix(20))
        guard let (start, busiest) = report.steps.max(by: { $0.value.totalUs < $1.value.totalUs }), time.totalUs > 0
        else {
            return page.wrapped([span + "no statement ran."] + report.gaps + changes)
        }
        let entries: [TopPage.Entry] = report.totals.sortedStatements.prefix(statementsMax).map {
            TopPage.Entry(cells: cells($1), key: ActivityKey(text: $0), details: details($1))
        }
        let summary: [String] = [
            span + "all statements together took \(duration(us: time.totalUs)): \(time.text).",
            """
            The busiest \(period.stepSeconds) s began at \(Moment(seconds: start).text), and took \
            \(duration(us: busiest.totalUs)): \(busiest.text).
            """,
        ]
        let causes: [String] = time.parts.filter { $0.us * 5 >= time.totalUs }.compactMap { explanations[$0.cause] }
        return page.wrapped(summary + causes + report.gaps + [""])
            + page.table(["TIME", "COUNT", "P50", "P99", "NO INDEX"], entries) + page.wrapped(changes)
    }

    private static func cells(_ activity: DigestActivity) -> [String?] {
        let count: Int = activity.durations.count
        return [duration(us: activity.time.totalUs), "\(count)"]
            + [50, 99].map { activity.durations.percentile($0).map(duration) }
            + [count == 0 ? nil : "\(100 * activity.withoutIndexCount / count) %"]
    }

    private static func details(_ activity: DigestActivity) -> [String] {
        let codes: String = activity.sortedErrorCodes.map { "\($1) with code \($0)" }.joined(separator: ", ")
        let errors: [String] =
            activity.errorCount == 0 ? [] : ["errors: \(activity.errorCount)" + (codes.isEmpty ? "" : " (\(codes))")]
        let causes: [String] =
            activity.time.parts.allSatisfy { $0.cause == .running } ? [] : ["time: \(activity.time.text)"]
        let plan: [String] = (activity.plan ?? []).map { row in
            """
            plan: table \(row["table"] ?? "-"), access \(row["type"] ?? "-"), key \(row["key"] ?? "none"), rows \
            \(row["rows"] ?? "-")
            """
                + (row["Extra"].flatMap { $0.isEmpty ? nil : "; " + $0 } ?? "")
        }
        return causes + activity.sortedBlockers.map { "blocked for \(duration(us: $1)) by \($0)" } + plan + errors
    }
}
