import AdminAPI
import ClusterModel
import NodeConfig
import Release030Commands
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
    ///
    /// - Parameter followsPromotion: whether the change must prevail over those that excluded nodes of release 0.3.0
    ///   make meanwhile.
    @discardableResult func apply(_ change: ConfigChange, followsPromotion: Bool = false) throws(CommandFailure)
        -> [Int: ConfigReport]
    {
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
            if master.features.contains(.orderedConfiguration) {
                guard case .changed(let stored) = try client.send(.config(.change(change)), to: master.id) else {
                    throw .malformedReply(of: master.id)
                }
                revision = stored
            } else {
                revision = try applyToEachNode(change, master: master.id, followsPromotion: followsPromotion)
            }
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

    private func applyToEachNode(_ change: ConfigChange, master: Int, followsPromotion: Bool) throws(CommandFailure)
        -> Int
    {
        let voters: [Int] = cluster.members.filter(\.votes).map(\.id)
        let writer: ReleasedConfigWriter = ReleasedConfigWriter(
            change,
            reports: reports,
            master: master,
            voters: voters,
            followsPromotion: followsPromotion
        )
        guard writer.hasQuorum else {
            throw .refused(
                .noQuorum,
                "nothing was changed, because no majority of the voting nodes answers; see ddbnode status"
            )
        }
        for (node, request) in writer.checks {
            do throws(CommandFailure) { _ = try client.settings(request, of: node) } catch {
                throw .refused(.badRequest, "nothing was changed, because node \(node) refuses: \(error.message)")
            }
        }
        for (node, request) in writer.stores {
            do throws(CommandFailure) { _ = try client.settings(request, of: node) } catch {
                if node == master { throw error }
            }
        }
        return writer.revision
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

extension CommandFailure {
    fileprivate static func refused(_ code: ProtocolErrorCode, _ message: String) -> CommandFailure {
        var failure: CommandFailure = CommandFailure(message)
        failure.refusal = code
        return failure
    }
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
