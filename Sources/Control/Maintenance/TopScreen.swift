import ClusterModel
package import Telemetry

/// The text of `ddbnode top`.
package enum TopScreen {
    private static let statementsMax: Int = 12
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

    package static func lines(_ rows: [SessionActivity], gaps: [String]) -> [String] {
        guard !rows.isEmpty else { return ["No statement is running, and no transaction is open."] + gaps }
        let blockers: [String] = rows.rootBlockers.flatMap { blocker, waiters in
            let wait: String =
                """
                \(waiters.count == 1 ? "1 statement" : "\(waiters.count) statements"), the oldest for \
                \(duration(us: 1000 * (waiters.map(\.elapsedMs).max() ?? 0)))
                """
            let certainty: String = waiters.allSatisfy(\.isBlockerGuessed) ? "probably " : ""
            return [
                "On node \(blocker.node), \(blocker.name) \(certainty)blocks \(wait).",
                "  It is \(blocker.blockerDescription)", "  To end it, run \(blocker.killCommand)", "",
            ]
        }
        let cells: [[String?]] = rows.map { row in
            let state: String =
                row.cause.map { $0 == .running ? $0.text : "waits: " + $0.text } ?? "idle in transaction"
            let blocker: String? = rows.blocker(of: row).map { $0.session.map(String.init) ?? $0.name }
            return [
                "\(row.node)", row.session.map(String.init), row.user.isEmpty ? nil : row.user,
                row.client.isEmpty ? nil : row.client, state + (row.progressPercent.map { ", \($0) %" } ?? ""),
                duration(us: 1000 * row.elapsedMs), blocker, row.statement,
            ]
        }
        return blockers
            + StatusScreen.table(["NODE", "SESSION", "USER", "FROM", "STATE", "FOR", "BLOCKED BY", "STATEMENT"], cells)
            + gaps
    }

    package static func lines(_ report: ActivityReport) -> [String] {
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
            return [span + "no statement ran."] + report.gaps + changes
        }
        let shown: [(key: String, value: DigestActivity)] = Array(report.totals.sortedStatements.prefix(statementsMax))
        let table: [String] = StatusScreen.table(
            ["TIME", "COUNT", "P50", "P99", "NO INDEX", "STATEMENT"],
            shown.map(cells)
        )
        return [
            span + "all statements together took \(duration(us: time.totalUs)): \(time.text).",
            """
            The busiest \(period.stepSeconds) s began at \(Moment(seconds: start).text), and took \
            \(duration(us: busiest.totalUs)): \(busiest.text).
            """,
        ] + time.parts.filter { $0.us * 5 >= time.totalUs }.compactMap { explanations[$0.cause] } + report.gaps + [
            "", table[0],
        ]
            + zip(table.dropFirst(), shown).flatMap { [$0] + details($1.value).map { "    " + $0 } } + changes
    }

    private static func cells(_ text: String, _ activity: DigestActivity) -> [String?] {
        let count: Int = activity.durations.count
        return [duration(us: activity.time.totalUs), "\(count)"]
            + [50, 99].map { activity.durations.percentile($0).map(duration) }
            + [count == 0 ? nil : "\(100 * activity.withoutIndexCount / count) %", text]
    }

    private static func details(_ activity: DigestActivity) -> [String] {
        let errors: [String] = activity.errorCount == 0 ? [] : ["errors: \(activity.errorCount)"]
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
