package import ClusterModel
package import Telemetry

/// A request of the `ddbnode` command that has structured arguments. It travels as JSON: behind `.control`, and in a
/// `PeerRequest`.
///
/// The names of cases and fields are part of the protocol. A later release may add optional fields, and cases that a
/// `Feature` announces.
package enum AdminRequest: Equatable, Codable, Sendable {
    case features
    case config(ConfigRequest)
    case upgradeState
    /// Asks what fails or changes if the node's programs and settings move between these series.
    case seriesCheck(from: ServerSeries, to: ServerSeries)
    /// What runs now, and where the time of a period went.
    case sessions, activity(since: Moment, until: Moment)
    case backup(BackupRequest)
    /// It can contain the source's password.
    case importing(ImportRequest)
    case rotate(RotationAction, secret: String?)
    /// It can contain the receiver's addresses.
    case alarms(AlarmRequest)

    /// The audit log gets no secrets, and nothing about a request that only reads.
    package var auditText: String? {
        switch self {
        case .features, .upgradeState, .seriesCheck, .sessions, .activity, .importing(.status), .backup(.status),
            .backup(.archiveEnd):
            nil
        case .config(let request): request.auditText
        case .alarms(let request): request.auditText
        case .backup(let request): "backup \(request.action.rawValue)"
        case .importing(let request): "import \(request.action.rawValue)"
        case .rotate(let action, _): "rotate \(action.rawValue)"
        }
    }
}

package enum AdminReply: Equatable, Codable, Sendable {
    case features([Feature])
    case settings(ConfigReport)
    case history([ClusterConfiguration.Change])
    /// A quorum has stored the change.
    case changed(revision: Int)
    /// `origin` is the series in which the node's data began. `installed` is set if the node's next start would run
    /// another series.
    case upgradeState(record: UpgradeRecord, origin: ServerSeries?, installed: ServerSeries? = nil)
    case sessions([SessionActivity], gaps: [String]), activity(ActivityReport)
    case jobStarted(id: String)
    case job(BackupJobStatus)
    case archiveEnd(last: GTID?, checkedAt: Moment)
    case findings([ImportFinding])
    case importStatus(ImportReport)
    case values([String: String])

    package subscript(name: String) -> String? { if case .values(let values) = self { values[name] } else { nil } }
}

/// A step of `ddbnode rotate`. The steps of a secret's rotation carry the new secret, in Base64.
package enum RotationAction: String, Codable, Sendable { case accept, use, retire, certificate }
