/// An ability that a process announces to its peers. A peer ignores the features that it does not know.
///
/// Every supported release has the first two. Release 0.4.0 falls back to older formats unless they are announced.
package struct Feature: RawRepresentable, Hashable, Codable, Sendable {
    /// The process reads and writes control messages as JSON.
    package static let controlMessages: Feature = Feature(rawValue: "control-messages")
    /// As master, the node orders the changes of the cluster's configuration.
    package static let orderedConfiguration: Feature = Feature(rawValue: "ordered-configuration")
    /// The node understands the words `force` and `eventually` of `.switchover`.
    package static let switchoverPatience: Feature = Feature(rawValue: "switchover-patience")
    /// A gateway tells a new master when its sessions have claimed their locks.
    package static let lockClaims: Feature = Feature(rawValue: "lock-claims")
    /// The node or gateway sends alarms to the cluster's webhook. A gateway also says when it stops.
    package static let alarms: Feature = Feature(rawValue: "alarms")
    /// The node answers `AdminRequest.seriesCheck`.
    package static let seriesCheck: Feature = Feature(rawValue: "series-check")
    /// The features of this release.
    package static let all: [Feature] = [
        controlMessages, orderedConfiguration, switchoverPatience, lockClaims, alarms, seriesCheck,
    ]

    package let rawValue: String

    package init(rawValue: String) { self.rawValue = rawValue }
}
