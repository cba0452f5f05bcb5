import AdminAPI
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
        let rows: [[String?]] = reply.rows.filter { $0.count >= 2 }
        terminal.result(
            [health, ""] + StatusScreen.table(["NAME", "VALUE"], rows.filter { $0[0] != "health" }),
            json: .object(rows.map { ($0[0] ?? "", $0[0] == "clients" ? JSON(inferredFrom: $0[1]) : .text($0[1])) })
        )
        return health.hasPrefix("All is well") ? 0 : reply["serving"] == "yes" ? 1 : 3
    }

    package func settings() throws(CommandFailure) {
        let cluster = try client.overview()
        let rows = try client.run(.settings, on: cluster.master?.id ?? cluster.reportedBy).rows.filter { $0.count >= 2 }
        terminal.result(
            rows.isEmpty
                ? ["The cluster has no settings. SET GLOBAL on any node adds one."]
                : StatusScreen.table(["NAME", "VALUE"], rows),
            json: .object([("settings", .object(rows.map { ($0[0] ?? "", JSON(inferredFrom: $0[1])) }))])
        )
    }

    package func history(limit: Int) throws(CommandFailure) {
        let rows = Array(try client.request(".history").rows.filter { $0.count >= 5 }.suffix(limit))
        let shown = rows.map { row -> [String?] in
            let time = row[0] ?? ""
            let summary = row[3] ?? ""
            return [
                time.prefix(10) + " " + time.dropFirst(11).prefix(8), row[1],
                summary.prefix(1).uppercased() + summary.dropFirst(),
            ]
        }
        terminal.result(
            StatusScreen.table(["TIME (UTC)", "NODE", "EVENT"], shown),
            json: .object([("events", Self.eventsJSON(rows))])
        )
    }

    static func eventsJSON(_ rows: [[String?]]) -> JSON {
        .list(
            rows.filter { $0.count >= 5 }.map { row in
                let details = (JSON.members(of: Array((row[4] ?? "").utf8)) ?? [:]).sorted { $0.key < $1.key }
                return .object([
                    ("time", .text(row[0])), ("node", JSON(inferredFrom: row[1])), ("event", .text(row[2])),
                    ("summary", .text(row[3])), ("details", .object(details.map { ($0, JSON(inferredFrom: $1)) })),
                ])
            }
        )
    }
}
