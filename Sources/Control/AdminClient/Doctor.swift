import AdminAPI
import ClusterModel
import Console
import Glibc
import JSONCoding
import Maintenance
import NodeConfig
import NodeLogging
import SystemIO
import Telemetry

/// `ddbnode doctor`: inspects every node, prints the `Diagnosis`, and writes the support bundle.
package struct Doctor {
    private let client: ClusterClient
    private let terminal: Terminal

    package init(_ client: ClusterClient, _ terminal: Terminal) {
        self.client = client
        self.terminal = terminal
    }

    package static var defaultReportPath: String {
        "ddbnode-report-\(WallClock.iso8601Timestamp().prefix(19).filter { $0 != ":" }).json"
    }

    /// Returns the exit code.
    package func run(reportPath: String?) throws(CommandFailure) -> Int32 {
        let cluster = try client.overview()
        var inspections: [Int: Inspection] = [:]
        var offsets: [Int: Int] = [:]
        let reachable = cluster.members.filter { $0.state != nil }
        for (index, node) in reachable.enumerated() {
            terminal.progress("inspecting node \(node.id) (\(index + 1) of \(reachable.count))")
            do throws(CommandFailure) {
                inspections[node.id] = Inspection(rows: try client.run(.inspect, on: node.id).rows)
            } catch {
                if node.id == cluster.reportedBy { throw error }
            }
            offsets[node.id] = inspections[node.id]?[.unixTimeMs].map { $0 - Int(WallClock.unixTimeMs()) }
        }
        let findings = Diagnosis(
            cluster,
            inspections: inspections,
            clockOffsetsMs: offsets,
            sharedKeys: NodeSettings.sharedKeys.filter { !ClusterKeys.isFile($0) }
        ).findings
        let findingsJSON = JSON.list(findings.map(\.json))
        if let reportPath { try write(bundle(cluster, inspections, findings: findingsJSON), to: reportPath) }
        let total =
            findings.isEmpty
            ? "No problem was found." : "\(findings.count) problem\(findings.count == 1 ? " was" : "s were") found."
        let written =
            reportPath.map {
                ["The support bundle is in \($0). It names hosts, tables and accounts, and has no secrets or rows."]
            } ?? []
        // A team may watch the cluster with Prometheus, so this is no finding.
        let hasNoAlarms: Bool = cluster.master.flatMap { inspections[$0.id]?[.alarms] } == 0
        let notes: [String] =
            hasNoAlarms ? ["The cluster sends no alarms. Unless a monitor watches it, run ddbnode alarms enable."] : []
        let remarks: [String] = cluster.siteLosses.map(\.sentence) + notes + [total] + written
        terminal.result(
            findings.flatMap { [$0.message, "  Fix: " + $0.fix, ""] } + remarks,
            json: .object([
                ("findings", findingsJSON), ("report", .text(reportPath)),
                ("sites", .list(cluster.siteLosses.map(\.json))), ("notes", .list(notes.map { .text($0) })),
            ])
        )
        return findings.isEmpty ? 0 : 1
    }

    /// The bundle leaves out the database's log, which can quote rows.
    private func bundle(_ cluster: ClusterOverview, _ inspections: [Int: Inspection], findings: JSON) -> JSON {
        func object(_ rows: [[String?]]?) -> JSON {
            rows.map { .object($0.namedValues.map { ($0.name, JSON(inferredFrom: $0.value)) }) } ?? .text(nil)
        }
        let nodes = inspections.sorted { $0.key < $1.key }.map { id, facts in
            JSON.object([
                ("id", .number(id)), ("status", object(try? client.run(.status, on: id).rows)),
                ("facts", object(facts.table.rows)),
            ])
        }
        let stored: [NamedValue]? = try? client.run(.settings, on: cluster.master?.id ?? cluster.reportedBy).rows
            .namedValues
        let settings: [[String?]]? = stored?.map { setting in
            [setting.name, setting.value.map { Inspection.redacted($0, ofVariable: setting.name) }]
        }
        return .object([
            ("created", .text(WallClock.iso8601Timestamp())), ("findings", findings), ("status", cluster.json),
            ("nodes", .list(nodes)), ("settings", object(settings)),
            ("events", .list(((try? HistoryEvent.all(from: client)) ?? []).map(\.json))),
        ])
    }

    private func write(_ bundle: JSON, to path: String) throws(CommandFailure) {
        do throws(SystemError) {
            let descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0o600)
            guard descriptor >= 0 else { throw SystemError("open") }
            defer { close(descriptor) }
            try FileIO.write(bundle.encodedBytes + [0x0A], to: descriptor)
        } catch {
            throw CommandFailure(
                "the support bundle can't be written to \(path): \(error.reason); choose another file with --output",
                .unavailable
            )
        }
    }
}
