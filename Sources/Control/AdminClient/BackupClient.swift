import AdminAPI
import Console
import Glibc
import Maintenance
import SystemIO
import Telemetry

/// The backup subcommands that the master carries out.
package struct BackupClient {
    private let client: ClusterClient
    private let terminal: Terminal

    package init(_ client: ClusterClient, _ terminal: Terminal) { (self.client, self.terminal) = (client, terminal) }

    /// Starts a job, and returns its rows when it is done.
    private func run(_ action: BackupAction, _ values: [String: String?], columnCount: Int) throws(CommandFailure) -> [[String]] {
        guard let master = try client.overview().master?.id else { throw CommandFailure("the cluster has no master now", .unavailable) }
        let message = CommandMessage.encode(values.compactMap { name, value in value.map { [name, $0] } })
        let job = CommandMessage.encode([["job", try client.run(.backup(action, message: message), on: master)["job"] ?? ""]])
        while true {
            SystemThread.pause(milliseconds: 100)
            let status = try client.run(.backup(.status, message: job), on: master)
            if let error = status["error"] { throw CommandFailure(error) }
            guard let progress = status["progress"] else {
                return status.rows.filter { $0.first == "row" }.compactMap { CommandMessage.decode(($0.last ?? nil) ?? "")?.first }.filter {
                    $0.count == columnCount
                }
            }
            terminal.progress(progress)
        }
    }

    package func create() throws(CommandFailure) {
        for row in try run(.create, [:], columnCount: 2) {
            terminal.result(["The base backup at \(row[0]) is complete."], json: .object([("position", .text(row[0])), ("history", .text(row[1]))]))
        }
    }

    /// Each name is a database and a table.
    package func restore(table: [String], as name: [String], target: String, history: String?) throws(CommandFailure) {
        let values: [String: String?] = [
            "database": table.first, "table": table.last, "new_database": name.first, "new_table": name.last, "target": target, "history": history,
        ]
        let copy = name.joined(separator: ".")
        for row in try run(.restoreTable, values, columnCount: 3) {
            terminal.result(
                [
                    "\(copy) has the \(row[0]) rows that \(table.joined(separator: ".")) had at \(row[1]) (\(row[2])). It has no foreign keys or triggers."
                ],
                json: .object([("table", .text(copy)), ("rows", .number(Int(row[0]))), ("position", .text(row[1])), ("time", .text(row[2]))]))
        }
    }

    package func search(_ values: [String: String?]) throws(CommandFailure) {
        let (rows, names) = (try run(.search, values, columnCount: 6), ["time", "gtid", "table", "kind", "rows", "history"])
        let objects = rows.map { JSONValueTree.object(zip(names, $0).map { ($0, $0 == "rows" ? .number(Int($1)) : .text($1)) }) }
        let count = rows.contains { !$0[5].isEmpty } ? 6 : 5
        let lines = StatusScreen.table(names.prefix(count).map { $0.uppercased() }, rows.map { $0.prefix(count).map { $0.isEmpty ? nil : $0 } })
        let none = "No change matches. Without --since, the search covers 24 hours. A DELETE in a system-versioned table counts as an update."
        terminal.result(rows.isEmpty ? [none] : lines, json: .object([("changes", .list(objects))]))
    }
}
