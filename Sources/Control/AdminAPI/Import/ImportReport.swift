/// The state of an import, as `.import status` shows it.
package struct ImportReport: Equatable, Codable, Sendable {
    /// The reason why the import does not advance now.
    package struct Problem: Equatable, Codable, Sendable {
        package let message: String
        /// Whether the problem may pass without an operator.
        package let isTransient: Bool

        package init(_ message: String, isTransient: Bool) {
            self.message = message
            self.isTransient = isTransient
        }
    }

    package var phase: ImportPhase = .none
    /// The form is `user@host:port`.
    package var source: String?
    /// The source's binlog position up to which the cluster has its transactions.
    package var position: String?
    package var step: String?
    package var copiedBytes: Int?
    package var totalBytes: Int?
    package var secondsLeft: Int?
    package var lagMs: Int?
    /// The time for which the cutover stopped writes.
    package var cutoverMs: Int?
    /// Whether the source follows the cluster.
    package var isReverse: Bool = false
    /// Whether a client has written to the source since the cutover.
    package var hasSourceWrites: Bool = false
    package var problem: Problem?
    /// The reason why the last request failed.
    package var lastError: String?
    /// The word of the request that is being carried out.
    package var request: String?
    package var notes: [String] = []
    /// Whether some tables must be copied again, or may have to.
    package var isCopyIncomplete: Bool = false
    /// The ID of the last comparison, if `verify` has asked for it.
    package var comparison: String?
    /// The result of the last comparison.
    package var differences: [ImportDifference] = []

    package init() {}

    /// The names and values of everything that is set, except for the notes and the differences.
    package var fields: [(name: String, value: String)] {
        let all: KeyValuePairs<String, String?> = [
            "copied_bytes": copiedBytes?.description, "cutover_ms": cutoverMs?.description, "error": problem?.message,
            "error_is_transient": problem?.isTransient.description, "lag_ms": lagMs?.description,
            "last_error": lastError, "phase": phase.rawValue, "position": position, "reverse": isReverse ? "true" : nil,
            "seconds_left": secondsLeft?.description, "source": source, "source_writes": hasSourceWrites ? "true" : nil,
            "step": step, "total_bytes": totalBytes?.description, "request": request,
            "copy_incomplete": isCopyIncomplete ? "true" : nil, "comparison": comparison,
        ]
        return all.compactMap { name, value in value.map { (name, $0) } }
    }

}
