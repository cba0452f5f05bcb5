import AdminAPI

/// The findings of a check, and the differences that they announce.
final class Findings {
    private static let listedMax: Int = 50

    private(set) var all: [ImportFinding] = []
    /// The names of the differences that will not fail the cutover.
    private(set) var named: [String] = []

    var hasObstacle: Bool { all.contains { $0.severity == .obstacle } }

    func add(
        _ severity: ImportFinding.Severity,
        _ check: String,
        _ message: String,
        _ fix: String,
        naming name: String? = nil
    ) {
        if let name { named.append(name) }
        let earlier: Int = all.count { $0.check == check && $0.severity == severity }
        // A difference counts as named only if the operator can read about it.
        if earlier < Self.listedMax || name != nil {
            all.append(ImportFinding(severity, check: check, message: message, fix: fix))
        } else if earlier == Self.listedMax {
            all.append(
                ImportFinding(
                    severity,
                    check: check,
                    message: "More findings are of the same kind.",
                    fix: "Fix these, and check again."
                )
            )
        }
    }

    func add(_ finding: ImportFinding, naming name: String? = nil) {
        add(finding.severity, finding.check, finding.message, finding.fix, naming: name)
    }

    func add(_ losses: [Loss]) { for loss in losses { add(loss.finding, naming: loss.difference.name) } }
}
