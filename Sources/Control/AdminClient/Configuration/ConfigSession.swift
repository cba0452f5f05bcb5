import AdminAPI
import ClusterModel
import NodeConfig
import SystemIO
import Telemetry

/// Reads the settings of all nodes that answer, and asks the master for changes.
struct ConfigSession {
    private static let settleSeconds: Int = 10

    private let client: ClusterClient
    let cluster: ClusterOverview
    let reports: [Int: ConfigReport]

    init(_ client: ClusterClient) throws(CommandFailure) {
        self.client = client
        cluster = try client.overview()
        var reports: [Int: ConfigReport] = [:]
        for node in cluster.members where node.state != nil {
            do throws(CommandFailure) { reports[node.id] = try client.settings(.get, of: node.id) } catch {
                // A slave may have stopped since the overview.
                guard error.refusal == .notReady, cluster.master.map({ $0.id != node.id }) == true else { throw error }
            }
        }
        self.reports = reports
    }

    /// Returns the settings of the nodes that have the change. The others fetch it from the master.
    @discardableResult func apply(_ change: ConfigChange) throws(CommandFailure) -> [Int: ConfigReport] {
        guard let master = cluster.master else {
            throw CommandFailure(
                """
                nothing was changed, because the cluster has no master, or no majority of the voting nodes answers; \
                see ddbnode status
                """,
                .unavailable
            )
        }
        let revision: Int
        do throws(CommandFailure) {
            guard case .changed(let stored) = try client.send(.config(.change(change)), to: master.id) else {
                throw .malformedReply(of: master.id)
            }
            revision = stored
        } catch {
            if error.refusal == .noQuorum || error.refusal == .notMaster {
                throw CommandFailure(error.message, .unavailable)
            }
            guard error.refusal == nil || error.refusal == .notReady else { throw error }
            throw CommandFailure(
                """
                it is not known whether the change was made: \(error.message)\nRun the command again, or see ddbnode \
                config get.
                """,
                .unavailable
            )
        }
        return awaitSettings(revision: revision, keys: Array(change.values.keys))
    }

    /// A slave applies a change when it has the document, and the transaction that ends a `SET GLOBAL` of the same
    /// option.
    private func awaitSettings(revision: Int, keys: [String]) -> [Int: ConfigReport] {
        let deadline: ContinuousClock.Instant = .now + .seconds(Self.settleSeconds)
        var found: [Int: ConfigReport] = [:]
        let master: Int = cluster.master?.id ?? 0
        for node in reports.keys.sorted(by: { ($0 == master ? 0 : $0) < ($1 == master ? 0 : $1) }) {
            while let report = try? client.settings(.get, of: node) {
                if report.revision >= revision { found[node] = report }
                let isBehind: Bool = keys.contains { key in
                    report[key]?.isFromSetGlobal == true
                        || report[key]?.state == .pending && found[master]?[key]?.state == .applied
                }
                guard found[node] == nil || isBehind, ContinuousClock.now < deadline else { break }
                SystemThread.pause(milliseconds: 50)
            }
        }
        return found
    }
}

extension ConfigReport.Setting {
    var isFromSetGlobal: Bool { origin == SettingOrigin.setGlobal.rawValue }
}

extension ClusterClient {
    func settings(_ request: ConfigRequest, of node: Int) throws(CommandFailure) -> ConfigReport {
        guard case .settings(let report) = try send(.config(request), to: node) else { throw .malformedReply(of: node) }
        return report
    }
}

extension ClusterOverview {

    func requireAllNodes(where isNeeded: (Member) -> Bool = { _ in true }) throws(CommandFailure) {
        let absent: [Int] = members.filter { $0.state == nil && isNeeded($0) }.map(\.id)
        guard !absent.isEmpty else { return }
        throw CommandFailure(
            "nothing was changed, because this command needs every node; start or remove \(nodeList(absent)) first"
        )
    }
}
