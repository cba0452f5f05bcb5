import AdminAPI
package import ClusterModel
import JSONCoding
import Telemetry

/// `ddbnode alarms` and `ddbnode gateway dismiss`.
package struct AlarmClient {
    private let client: ClusterClient
    private let terminal: Terminal
    private let cluster: ClusterOverview

    package init(_ client: ClusterClient, _ terminal: Terminal) throws(CommandFailure) {
        self.client = client
        self.terminal = terminal
        cluster = try client.overview()
        if let old = cluster.members.first(where: { $0.state != nil && !$0.features.contains(.alarms) }) {
            throw CommandFailure("node \(old.id) runs a release without alarms; upgrade it first")
        }
    }

    private func askMaster(_ request: AlarmRequest) throws(CommandFailure) -> AdminReply {
        guard let master = cluster.master else {
            throw CommandFailure("the cluster has no master now; see ddbnode status", .unavailable)
        }
        return try client.send(.alarms(request), to: master.id)
    }

    package func show() throws(CommandFailure) {
        let stored: AdminReply = try client.send(
            .alarms(.describe(comparing: nil)),
            to: cluster.master?.id ?? cluster.reportedBy
        )
        let lines: [String] = [
            stored["webhook"].map { "Alarms go to \($0), in the format \(stored["format"] ?? "-")." }
                ?? "The cluster has no webhook. ddbnode alarms enable sets one up.",
            stored["heartbeat"].map { "The master sends a heartbeat to \($0) every minute." }
                ?? "No heartbeat is sent, so nobody would hear of the loss of all nodes.",
        ]
        terminal.result(lines, json: .object(["webhook", "format", "heartbeat"].map { ($0, .text(stored[$0])) }))
    }

    /// - Parameter isForced: whether the receiver is stored although a test has failed.
    package func enable(_ receiver: AlarmReceiver, isForced: Bool) throws(CommandFailure) {
        let former: AdminReply = try askMaster(.describe(comparing: receiver))
        guard former["stored"] == nil else {
            return report("The cluster has this receiver already. ddbnode alarms test sends a test.", hasChanged: false)
        }
        guard try sendTests(to: receiver).values.allSatisfy(\.isEmpty) || isForced else {
            throw CommandFailure("nothing was changed, because a test has failed; correct that, or add --force")
        }
        _ = try askMaster(.store(receiver))
        if receiver.heartbeat == nil {
            let removal: String = former["heartbeat"].map { "the heartbeat to \($0) has been removed; " } ?? ""
            terminal.warn(removal + "without --heartbeat, nobody hears of the loss of all nodes and gateways")
        }
        report("Alarms are on. Check that each test has arrived.", hasChanged: true)
    }

    package func disable() throws(CommandFailure) {
        let hasReceiver: Bool = try askMaster(.describe(comparing: nil))["stored"] == nil
        if hasReceiver { _ = try askMaster(.store(nil)) }
        report("The cluster has no webhook and no heartbeat.", hasChanged: hasReceiver)
    }

    /// Returns the exit code.
    package func test() throws(CommandFailure) -> Int32 {
        let outcomes: [String: String] = try sendTests(to: nil)
        guard !outcomes.isEmpty else {
            throw CommandFailure("there is no webhook and no events.command; run ddbnode alarms enable")
        }
        let senders: [JSON] = outcomes.sorted(by: <).map { sender, failure in
            .object([("sender", .text(sender)), ("failure", .text(failure.isEmpty ? nil : failure))])
        }
        terminal.result([], json: .object([("tests", .list(senders))]))
        return outcomes.values.allSatisfy(\.isEmpty) ? 0 : 1
    }

    /// - Parameter word: a name, an address or a key, or nil for all.
    package func dismissGateways(_ word: String?) throws(CommandFailure) {
        let count: Int = try askMaster(.dismissGateways(word))["count"].flatMap { Int($0) } ?? 0
        if count == 0, let word {
            throw CommandFailure("no missing gateway has the name, address or key \(word); ddbnode status names them")
        }
        report(count == 1 ? "1 gateway was dismissed." : "\(count) gateways were dismissed.", hasChanged: count > 0)
    }

    private func report(_ line: String, hasChanged: Bool) {
        terminal.result([line], json: .object([("changed", .boolean(hasChanged))]))
    }

    /// Returns a failure or an empty text for each sender.
    private func sendTests(to receiver: AlarmReceiver?) throws(CommandFailure) -> [String: String] {
        var all: [String: String] = [:]
        for node in cluster.members {
            var outcomes: [String: String] = ["node \(node.id)": "it does not answer"]
            if node.state != nil, case .values(let values) = try client.send(.alarms(.test(receiver)), to: node.id) {
                outcomes = values
            }
            for (sender, failure) in outcomes.sorted(by: <) {
                terminal.say("The test of \(sender) " + (failure.isEmpty ? "was accepted." : "has failed: \(failure)."))
            }
            all.merge(outcomes) { $1 }
        }
        return all
    }
}
