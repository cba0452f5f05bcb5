import ClusterModel

extension LogHistory: TextCodable {
    /// The last GTID of each run, separated by commas.
    package var wireText: String { gtidState.map { "\($0)" }.joined(separator: ",") }

    package init?(wireText text: String) {
        let words: [Substring] = text.split(separator: ",")
        let runs: [Run] = words.compactMap { GTID($0) }.map { Run(server: $0.serverID, last: $0.sequence) }
        guard runs.count == words.count else { return nil }
        self.init(runs, isComplete: false)
    }
}

extension InSyncRecord: TextCodable {
    package init?(wireText: String) { self.init(text: wireText) }
    package var wireText: String { text }
}
