package import AdminAPI
import ClusterModel
import Console
import JSONCoding
import Maintenance
import SystemIO
import Telemetry

/// The backup subcommands that the master carries out.
package struct BackupClient {
    private let client: ClusterClient
    private let terminal: Terminal

    package init(_ client: ClusterClient, _ terminal: Terminal) {
        self.client = client
        self.terminal = terminal
    }

    /// Starts a job, and returns its records when it is done.
    private func run(_ request: BackupRequest) throws(CommandFailure) -> (
        bases: [CreatedBase], tables: [RestoredTable], changes: [LoggedChange]
    ) {
        guard let master = try client.overview().master?.id else {
            throw CommandFailure("the cluster has no master now", .unavailable)
        }
        guard case .jobStarted(let id) = try client.send(.backup(request), to: master) else {
            throw .malformedReply(of: master)
        }
        while true {
            SystemThread.pause(milliseconds: 100)
            switch try client.send(.backup(.status(job: id)), to: master) {
            case .job(.running(let progress)): terminal.progress(progress)
            case .job(.failed(let error)): throw CommandFailure(error)
            case .job(.done(let bases, let tables, let changes)): return (bases, tables, changes)
            default: throw .malformedReply(of: master)
            }
        }
    }

    package func create(isNewRepository: Bool) throws(CommandFailure) {
        for base in try run(.create(isNewRepository: isNewRepository)).bases {
            terminal.result(
                ["The base backup at \(base.position) is complete."],
                json: .object([("position", .text(base.position)), ("history", .text(base.history))])
            )
        }
    }

    func takeBase() throws(CommandFailure) { _ = try run(.create(isNewRepository: false)) }

    /// Waits for a base backup, if the repository has none, and for a drill.
    func prove() throws(CommandFailure) { _ = try run(.prove) }

    package func restore(_ request: TableRestoreRequest) throws(CommandFailure) {
        let (original, copy): (String, String) =
            request.table.table.isEmpty
            ? (request.table.database, request.copy.database) : ("\(request.table)", "\(request.copy)")
        for result in try run(.restoreTable(request)).tables {
            let objects: String =
                result.objects.isEmpty ? "no foreign keys or triggers" : result.objects.joined(separator: ", ")
            let summary: String =
                """
                \(copy) has the \(result.rowCount) rows that \(original) had at \(result.position) (\(result.time)). \
                It has \(objects).
                """
            let skipped: String = request.skipped.map(\.description).joined(separator: ", ")
            let warning: [String] =
                skipped.isEmpty
                ? [] : ["Its rows may differ from the original ones, because the replay has skipped \(skipped)."]
            let fields: [(String, JSON)] = [
                ("table", .text(copy)), ("rows", .number(result.rowCount)), ("position", .text(result.position)),
                ("time", .text(result.time)), ("objects", .list(result.objects.map { .text($0) })),
                ("left_out", .list(result.omissions.map { .text($0) })),
            ]
            terminal.result(
                [summary] + warning
                    + (result.omissions.isEmpty ? [] : ["These were left out:"] + result.omissions.map { "  " + $0 }),
                json: .object(fields)
            )
        }
    }

    package func search(_ query: LogQuery) throws(CommandFailure) {
        let changes: [LoggedChange] = try run(.search(query)).changes
        let objects: [JSON] = changes.map {
            .object([
                ("time", .text($0.time)), ("gtid", .text($0.gtid)), ("table", .text($0.table)),
                ("kind", .text($0.kind)), ("rows", .number($0.rowCount)), ("history", .text($0.history ?? "")),
            ])
        }
        let columns: [String] =
            ["TIME", "GTID", "TABLE", "KIND", "ROWS"] + (changes.contains { $0.history != nil } ? ["HISTORY"] : [])
        let lines: [String] = StatusScreen.table(
            columns,
            changes.map { $0.fields.prefix(columns.count).map { $0.isEmpty ? nil : $0 } }
        )
        let none =
            """
            No change matches. Without --since, the search covers 24 hours. A DELETE in a system-versioned table \
            counts as an update.
            """
        terminal.result(changes.isEmpty ? [none] : lines, json: .object([("changes", .list(objects))]))
    }
}
