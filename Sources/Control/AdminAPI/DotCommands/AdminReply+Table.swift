import ClusterModel

extension AdminReply {
    /// The reply to `.config`, `.backup`, `.import` or `.rotate`.
    package var dotCommandTable: AdminTable {
        func pairs(_ rows: [[String]]) -> AdminTable { AdminTable(["name", "value"], rows) }
        switch self {
        case .features, .history, .changed, .upgradeState, .sessions, .activity: return pairs([])
        case .settings(let report): return report.table
        case .jobStarted(let id): return pairs([["job", id]])
        case .job(.running(let progress)): return pairs([["progress", progress]])
        case .job(.failed(let error)): return pairs([["error", error]])
        case .job(.done(let bases, let tables, let changes)):
            let records: [[String]] =
                bases.map { [$0.position, $0.history] } + tables.map { ["\($0.rowCount)", $0.position, $0.time] }
            return pairs(
                [["done", "true"]] + (records + changes.map(\.fields)).map { ["row", HexRows.encode([$0])] }
            )
        case .archiveEnd(let last, let time):
            return AdminTable(["position", "time"], [["\(Position(last))", "\(time.seconds)"]])
        case .findings(let findings): return AdminTable(ImportFinding.columns, findings.map(\.row))
        case .importStatus(let report): return pairs(report.rows)
        case .values(let values): return pairs(values.sorted(by: <).map { [$0, $1] })
        }
    }
}
