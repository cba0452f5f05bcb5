import AdminAPI

extension ImportReport {
    private static let differenceNames: [String] = ["difference", "difference_source", "difference_cluster"]

    /// Unknown names are ignored.
    init(rows: [[String]]) {
        self.init()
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
        differences = zip(values(Self.differenceNames[0]), sides).map {
            ImportDifference($0, source: $1.0, cluster: $1.1)
        }
    }

    var rows: [[String]] {
        let listed: [[String]] = differences.flatMap { zip(Self.differenceNames, $0.row).map { [$0, $1] } }
        return fields.map { [$0.name, $0.value] } + notes.map { ["note", $0] } + listed
    }
}
