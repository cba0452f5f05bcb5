import ClusterModel
import Console
import JSONCoding

/// A row of `.history`.
struct HistoryEvent: Equatable {
    let time: String?
    let node: String?
    let name: String?
    let summary: String?
    /// A JSON object.
    private let details: String
    /// A node of release 0.4.0 reports none.
    private let severity: String?

    static func all(from client: ClusterClient) throws(CommandFailure) -> [HistoryEvent] {
        try client.request(".history").rows.decode(HistoryEvent.init)
    }

    private init?(_ row: inout RowReader) {
        guard row.fieldCount >= 5 else { return nil }
        time = row.optionalText()
        node = row.optionalText()
        name = row.optionalText()
        summary = row.optionalText()
        details = row.text()
        severity = row.fieldCount > 5 ? row.optionalText() : nil
    }

    var json: JSON {
        let members: [(key: String, value: String)] = (JSON.members(of: Array(details.utf8)) ?? [:]).sorted {
            $0.key < $1.key
        }
        return .object([
            ("time", .text(time)), ("node", JSON(inferredFrom: node)), ("event", .text(name)),
            ("summary", .text(summary)), ("details", .object(members.map { ($0, JSON(inferredFrom: $1)) })),
            ("severity", .text(severity)),
        ])
    }
}
