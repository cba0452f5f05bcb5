/// The state of an import, as `.import status` shows it.
package struct ImportReport: Equatable, Sendable {
    /// The reason why the import does not advance now.
    package struct Problem: Equatable, Sendable {
        package let message: String
        /// Whether the problem may pass without an operator.
        package let isTransient: Bool

        package init(_ message: String, isTransient: Bool) {
            self.message = message
            self.isTransient = isTransient
        }
    }

    private static let differenceNames: [String] = ["difference", "difference_source", "difference_cluster"]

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

    /// Unknown names are ignored.
    package init(rows: [[String]]) {
        let fields: [String: String] = CommandMessage.fields(in: rows)
        func number(_ name: String) -> Int? { fields[name].flatMap { Int($0) } }
        phase = fields["phase"].flatMap(ImportPhase.init) ?? .none
        source = fields["source"]
        position = fields["position"]
        step = fields["step"]
        copiedBytes = number("copied_bytes")
        totalBytes = number("total_bytes")
        secondsLeft = number("seconds_left")
        lagMs = number("lag_ms")
        cutoverMs = number("cutover_ms")
        isReverse = fields["reverse"] != nil
        hasSourceWrites = fields["source_writes"] != nil
        problem = fields["error"].map { Problem($0, isTransient: fields["error_is_transient"] != "false") }
        lastError = fields["last_error"]
        request = fields["request"]
        isCopyIncomplete = fields["copy_incomplete"] != nil
        comparison = fields["comparison"]
        func values(_ name: String) -> [String] { rows.filter { $0.count == 2 && $0[0] == name }.map { $0[1] } }
        notes = values("note")
        let sides = zip(values(Self.differenceNames[1]), values(Self.differenceNames[2]))
        differences = zip(values(Self.differenceNames[0]), sides).map { ImportDifference($0, source: $1.0, cluster: $1.1) }
    }

    /// The names and values of everything that is set, except for the notes and the differences.
    package var fields: [(name: String, value: String)] {
        let all: KeyValuePairs<String, String?> = [
            "copied_bytes": copiedBytes?.description, "cutover_ms": cutoverMs?.description, "error": problem?.message,
            "error_is_transient": problem?.isTransient.description, "lag_ms": lagMs?.description, "last_error": lastError,
            "phase": phase.rawValue, "position": position, "reverse": isReverse ? "true" : nil,
            "seconds_left": secondsLeft?.description, "source": source, "source_writes": hasSourceWrites ? "true" : nil,
            "step": step, "total_bytes": totalBytes?.description, "request": request, "copy_incomplete": isCopyIncomplete ? "true" : nil,
            "comparison": comparison,
        ]
        return all.compactMap { name, value in value.map { (name, $0) } }
    }

    package var rows: [[String]] {
        let listed: [[String]] = differences.flatMap { zip(Self.differenceNames, $0.row).map { [$0, $1] } }
        return fields.map { [$0.name, $0.value] } + notes.map { ["note", $0] } + listed
    }
}
