package import ClusterModel
import JSONCoding

/// The HTTP request that carries an alarm.
package struct WebhookMessage: Equatable, Sendable {
    /// Discord takes 2,000 characters, and ntfy 4,096 bytes.
    private static let summaryBytesMax: Int = 1700

    package let headers: [String: String]
    package let body: [UInt8]

    package init(_ incident: Incident, as format: AlarmReceiver.Format) {
        let title: String = Self.title(of: incident)
        let isCut: Bool = incident.summary.utf8.count > Self.summaryBytesMax
        let summary: String =
            isCut
            ? String(decoding: incident.summary.utf8.prefix(Self.summaryBytesMax), as: UTF8.self) + "…"
            : incident.summary
        switch format {
        case .json:
            headers = ["Content-Type": "application/json"]
            body = incident.json.encodedBytes
        case .slack:
            // In a code block, no name becomes a link or a mention.
            let escapes: [Character: String] = ["&": "&amp;", "<": "&lt;", ">": "&gt;", "`": "'"]
            let escaped: String = summary.unicodeScalars.map { escapes[Character($0)] ?? String($0) }.joined()
            headers = ["Content-Type": "application/json"]
            body = JSON.object([("text", .text("\(title)\n```\n\(escaped)\n```"))]).encodedBytes
        case .ntfy:
            let priorities: [EventSeverity: String] = [.critical: "urgent", .warning: "high"]
            headers = [
                "Content-Type": "text/plain; charset=utf-8", "Title": title,
                "Priority": priorities[incident.severity] ?? "default",
            ]
            body = Array(summary.utf8)
        }
    }

    /// It has only characters that are plain in a header and in a chat. A message may arrive long after its time.
    private static func title(of incident: Incident) -> String {
        func plain(_ key: String) -> String {
            String(
                (incident.details[key] ?? "").map {
                    $0.isASCII && ($0.isLetter || $0.isNumber || " .-".contains($0)) ? $0 : "-"
                }
            )
        }
        let state: String = incident.severity == .info ? incident.eventName : incident.severity.rawValue
        let kind: String = incident.eventName == Alarm.State.test.rawValue ? "" : ": " + plain("kind")
        return "ddbnode \(plain("cluster")), \(state)\(kind) (from \(plain("speaker")) at \(incident.time))"
    }
}
