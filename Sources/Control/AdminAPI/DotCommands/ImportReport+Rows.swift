extension ImportReport {
    private static let differenceNames: [String] = ["difference", "difference_source", "difference_cluster"]

    var rows: [[String]] {
        let listed: [[String]] = differences.flatMap { zip(Self.differenceNames, $0.row).map { [$0, $1] } }
        return fields.map { [$0.name, $0.value] } + notes.map { ["note", $0] } + listed
    }
}
