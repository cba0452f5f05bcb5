import AdminAPI
package import ClusterModel
import Glibc
import JSONCoding
import Maintenance
import NodeLogging
import Telemetry

/// `ddbnode top`.
package struct TopClient {
    private static let refreshMs: Int = 1000

    private let client: ClusterClient
    private let terminal: Terminal

    package init(_ client: ClusterClient, _ terminal: Terminal) {
        self.client = client
        self.terminal = terminal
    }

    private func send(_ request: AdminRequest) throws(CommandFailure) -> AdminReply {
        try client.send(request, to: client.overview().reportedBy)
    }

    package func showPeriod(since: Moment, until: Moment) throws(CommandFailure) {
        guard
            case .activity(let report) = try send(
                .activity(since: max(since, Moment(seconds: 0)), until: max(until, Moment(seconds: 0)))
            )
        else {
            throw CommandFailure("the node's reply is malformed")
        }
        terminal.result(TopScreen.lines(report, width: FullScreen.width), json: report.json)
    }

    private func present(at node: NodeEndpoint?) throws(CommandFailure) -> (lines: [String], json: JSON) {
        guard case .sessions(let rows, let gaps) = try send(.sessions) else {
            throw CommandFailure("the node's reply is malformed")
        }
        let isBrief: Bool = isatty(STDOUT_FILENO) == 1
        // A name with other characters would need quotes in a shell.
        let name: String? = node.map(\.description).map { $0.contains(/[^\w.:\/-]/) ? "<node>" : $0 }
        return (
            TopScreen.lines(rows, gaps: gaps, width: FullScreen.width, isBrief: isBrief, node: name),
            rows.json(gaps: gaps)
        )
    }

    /// On a terminal, this runs until the operator presses q.
    package func showPresent(at node: NodeEndpoint?) throws(CommandFailure) {
        var (lines, json): ([String], JSON) = try present(at: node)
        guard !terminal.printsJSON, isatty(STDOUT_FILENO) == 1 else { return terminal.result(lines, json: json) }
        while true {
            FullScreen.fill(with: ["\(Moment.now.text). Press q to quit.", ""] + lines)
            if FullScreen.awaitQuitKey(milliseconds: Self.refreshMs) { return }
            do throws(CommandFailure) { (lines, json) = try present(at: node) } catch { lines = [error.message] }
        }
    }
}
