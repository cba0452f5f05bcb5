import AdminAPI
import ClusterModel
import Console
import JSONCoding
import Maintenance
import NodeConfig
import Telemetry

/// The subcommands that only read: `status`, `settings` and `history`.
package struct ClusterReports {
    private let client: ClusterClient
    private let terminal: Terminal

    package init(_ client: ClusterClient, _ terminal: Terminal) {
        self.client = client
        self.terminal = terminal
    }

    /// Returns the exit code.
    package func status() throws(CommandFailure) -> Int32 {
        let cluster: ClusterOverview
        // Exit code 1 says that writes work, so no failure may use it.
        do throws(CommandFailure) { cluster = try client.overview() } catch {
            if error.code != .unavailable, let reply = try? client.request(".status"), reply["role"] == "gateway" {
                return gatewayStatus(reply)
            }
            throw CommandFailure(error.message, error.code == .usage ? .usage : .unavailable)
        }
        terminal.result(StatusScreen.lines(cluster), json: cluster.json)
        return switch cluster.level {
        case .well: 0
        case .warning: 1
        case .critical: 3
        }
    }

    private func gatewayStatus(_ reply: CommandConnection.Reply) -> Int32 {
        let health: String = reply["health"] ?? ""
        let facts: [NamedValue] = reply.rows.namedValues
        terminal.result(
            [health, ""] + Self.table(facts.filter { $0.name != "health" }),
            json: .object(
                facts.map { ($0.name, $0.name == "clients" ? JSON(inferredFrom: $0.value) : .text($0.value)) }
            )
        )
        return health.hasPrefix("All is well") ? 0 : reply["serving"] == "yes" ? 1 : 3
    }

    package func settings() throws(CommandFailure) {
        let cluster = try client.overview()
        let settings: [NamedValue] = try client.run(.settings, on: cluster.master?.id ?? cluster.reportedBy).rows
            .namedValues
        terminal.result(
            settings.isEmpty ? ["The cluster has no settings. SET GLOBAL on any node adds one."] : Self.table(settings),
            json: .object([("settings", .object(settings.map { ($0.name, JSON(inferredFrom: $0.value)) }))])
        )
    }

    private static func table(_ values: [NamedValue]) -> [String] {
        StatusScreen.table(["NAME", "VALUE"], values.map { [$0.name, $0.value] })
    }

    package func history(limit: Int) throws(CommandFailure) {
        let events: [HistoryEvent] = try HistoryEvent.all(from: client).suffix(limit)
        let shown: [[String?]] = events.map { event in
            let time: String = event.time ?? ""
            let summary: String = event.summary ?? ""
            return [
                time.prefix(10) + " " + time.dropFirst(11).prefix(8), event.node,
                summary.prefix(1).uppercased() + summary.dropFirst(),
            ]
        }
        terminal.result(
            StatusScreen.table(["TIME (UTC)", "NODE", "EVENT"], shown),
            json: .object([("events", .list(events.map(\.json)))])
        )
    }
}
