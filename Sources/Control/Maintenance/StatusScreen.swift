import ClusterModel
package import Telemetry

/// The text of `ddbnode status`.
package enum StatusScreen {
    package static func lines(_ cluster: ClusterOverview) -> [String] {
        let showsSites: Bool = !cluster.siteNames.allSatisfy { $0 == "default" }
        let rows = cluster.members.map { node -> [String?] in
            let kind: String = node.isNonVoter ? " (no vote)" : node.votes || node.state == nil ? "" : " (learner)"
            let place: [String?] = ["\(node.id)", node.address] + (showsSites ? [node.site] : [])
            return place + [
                node.role + kind, node.state?.description ?? "unreachable",
                node.lagMs.map { $0 < 1000 ? "\($0) ms" : "\($0 / 1000) s" }, node.clientCount.map(String.init),
                node.diskFreeBytes.map(ByteSize.text), node.version.split(separator: " ").first.map(String.init),
                node.databaseVersion.split(separator: "-").first.map(String.init),
            ]
        }
        let header: [String] =
            ["NODE", "ADDRESS"] + (showsSites ? ["SITE"] : []) + [
                "ROLE", "STATE", "LAG", "CLIENTS", "DISK FREE", "VERSION", "MARIADB",
            ]
        var notes = cluster.members.flatMap { node in
            [
                node.problem.map {
                    "Node \(node.id) \($0)." + (node.ownProblems.isEmpty ? "" : " " + node.ownProblems)
                },
                node.progress.isEmpty ? nil : "Node \(node.id): \(node.progress)",
            ]
        }.compactMap(\.self)
        if notes.isEmpty, cluster.level != .well, let master = cluster.master {
            if !master.ownProblems.isEmpty {
                notes = ["Node \(master.id): \(master.ownProblems)"]
            } else if cluster.members.count(where: \.votes) < 3 {
                notes = ["Automatic failover needs three voting nodes, of which one may be a witness."]
            }
        }
        notes += cluster.notes + cluster.siteLosses.map(\.sentence)
        let gateways: [[String?]] = cluster.gateways.map {
            [$0.name, $0.address, "\($0.clientCount)", $0.version, $0.keyID.isEmpty ? nil : $0.keyID]
        }
        let gatewayLines: [String] =
            gateways.isEmpty ? [] : [""] + table(["GATEWAY", "ADDRESS", "CLIENTS", "VERSION", "KEY"], gateways)
        return ["Cluster \(cluster.name) is \(cluster.healthName). \(cluster.verdict)", ""] + table(header, rows)
            + gatewayLines
            + (notes.isEmpty ? [] : [""] + notes)
    }

    /// Aligns columns without borders.
    package static func table(_ header: [String], _ rows: [[String?]]) -> [String] {
        let all = [header] + rows.filter { $0.count >= header.count }.map { $0.prefix(header.count).map { $0 ?? "-" } }
        let widths = header.indices.map { column in all.map { $0[column].count }.max() ?? 0 }
        return all.map { row in
            zip(row.dropLast(), widths).map { $0 + String(repeating: " ", count: $1 + 2 - $0.count) }.joined()
                + (row.last ?? "")
        }
    }
}
