import ClusterModel

/// Something that would hinder an import, with its fix.
package struct ImportFinding: Equatable, Codable, Sendable {
    /// An obstacle prevents the import. A warning does not.
    package enum Severity: String, Codable, Sendable { case obstacle, warning }

    package static let columns: [String] = ["severity", "check", "message", "fix"]

    package static let noChange: ImportFinding = ImportFinding(.warning, check: "no-change", message: "", fix: "")

    package let severity: Severity
    /// The kind of the finding, as a name for programs.
    package let check: String
    package let message: String
    package let fix: String

    package init(_ severity: Severity, check: String, message: String, fix: String) {
        self.severity = severity
        self.check = check
        self.message = message
        self.fix = fix
    }

    /// A severity of a later release counts as a warning.
    package init?(row: [String]) {
        guard row.count == Self.columns.count else { return nil }
        var fields: RowReader = RowReader(row)
        let severity: Severity = Severity(rawValue: fields.text()) ?? .warning
        self.init(severity, check: fields.text(), message: fields.text(), fix: fields.text())
    }

    package var row: [String] { [severity.rawValue, check, message, fix] }
}
