/// The addresses to which a cluster sends its alarms and its heartbeat. Both are secrets.
package struct AlarmReceiver: Equatable, Codable, Sendable {
    package enum Format: String, CaseIterable, Codable, Sendable { case json, slack, ntfy }

    /// The cluster's configuration has the receiver as JSON under this key.
    package static let key: String = "alarms.receiver"

    package let webhook: String
    package let format: Format
    package let heartbeat: String?

    package init(webhook: String, format: Format, heartbeat: String?) {
        self.webhook = webhook
        self.format = format
        self.heartbeat = heartbeat
    }

    package var isValid: Bool { Self.host(of: webhook) != nil && heartbeat.map { Self.host(of: $0) != nil } != false }

    /// Returns the part of an address that may be shown, or nil if the text is no HTTP address.
    package static func host(of url: String) -> String? {
        guard url.utf8.count <= 1500, url.utf8.allSatisfy({ (0x21...0x7e).contains($0) }) else { return nil }
        return url.wholeMatch(of: /https?:\/\/(?:[^\/?#@]*@)?([\w.:\[\]-]+)(?:[\/?#].*)?/).map { String($0.1) }
    }
}
