/// The progress of an upgrade of MariaDB. `ddbnode upgrade` keeps it in the cluster's configuration, as JSON.
package struct UpgradeRecord: Equatable, Codable, Sendable {
    package static let key: String = "upgrade"

    /// When a drill has restored the base backup that the command has taken.
    package var backedUpAt: Moment?
    /// When a verification has last found no difference.
    package var verifiedAt: Moment?
    /// The series that each node had then, by its ID.
    package var verifiedSeries: [Int: ServerSeries]?
    /// The series to which an operator has moved the master. The role does not return to an older node by itself.
    package var chosenSeries: ServerSeries?
    /// Whether the operator has given up the way back from that series.
    package var isFinished: Bool?

    package init() {}
}
