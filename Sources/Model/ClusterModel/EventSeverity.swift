/// How urgently an event needs an operator. Hooks match the names, so they never change.
package enum EventSeverity: String, Codable, Sendable {
    case info, warning, critical

    /// The name of the field in an audit event. An event without it is `info`.
    package static let key: String = "severity"
}
