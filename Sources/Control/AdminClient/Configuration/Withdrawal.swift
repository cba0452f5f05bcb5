import AdminAPI
import NodeConfig
import Telemetry

/// Takes back the cluster's values with which a restarted node does not work, so that no further node tries them.
///
/// A value stays if another node runs with it, because the cause is then on this machine.
struct Withdrawal {
    private let client: ClusterClient
    private let terminal: Terminal
    private let id: Int
    /// The keys that the restart applies.
    private let pendingKeys: [String]

    /// Call this before the restart.
    init(_ client: ClusterClient, _ terminal: Terminal, of node: ClusterOverview.Member) throws(CommandFailure) {
        self.client = client
        self.terminal = terminal
        id = node.id
        pendingKeys = try client.settings(.get, of: node.id).keys(in: .pending)
    }

    /// The node works. It throws if the node has had to return to the former values.
    func checkRestartedNode() throws(CommandFailure) {
        let failed: [ConfigReport.Setting] = try client.settings(.get, of: id).settings.filter { $0.state == .failed }
        guard let reason = failed.first?.reason else { return }
        let outcome: String =
            "node \(id) did not start with \(Self.list(failed)), and runs with its former configuration: \(reason)"
        guard let report = try withdraw(failed, after: outcome) else {
            return terminal.warn("\(outcome); other nodes run with it, so give this one its own value in its file")
        }
        throw CommandFailure("\(outcome)\n\(report)")
    }

    /// The node has started, and does not do its work. Returns a sentence if it has to restart without the new values.
    func withdrawNewValues(after failure: CommandFailure) throws(CommandFailure) -> String? {
        let new: [ConfigReport.Setting] = ((try? client.settings(.get, of: id))?.settings ?? []).filter {
            pendingKeys.contains($0.key) && $0.state == .applied && $0.clusterValue != $0.provenValue
        }
        return new.isEmpty ? nil : try withdraw(new, after: failure.message)
    }

    private func withdraw(_ settings: [ConfigReport.Setting], after outcome: String) throws(CommandFailure) -> String? {
        do throws(CommandFailure) {
            let session: ConfigSession = try ConfigSession(client)
            let unproven: [ConfigReport.Setting] = settings.filter { setting in
                !session.reports.contains { node, report in
                    node != id
                        && report[setting.key].map {
                            $0.state == .applied && $0.origin == SettingOrigin.cluster.rawValue
                        } == true
                }
            }
            guard !unproven.isEmpty else { return nil }
            try session.apply(
                ConfigChange(
                    Dictionary(uniqueKeysWithValues: unproven.map { ($0.key, $0.provenValue) }),
                    isForced: true
                )
            )
            return "The change \(Self.list(unproven)) is withdrawn."
        } catch {
            throw CommandFailure(
                "\(outcome)\nUndo \(Self.list(settings)) with ddbnode config; that has failed now: \(error.message)"
            )
        }
    }

    private static func list(_ settings: [ConfigReport.Setting]) -> String {
        settings.map { "\($0.key)=\($0.clusterValue ?? "(unset)")" }.joined(separator: ", ")
    }
}
