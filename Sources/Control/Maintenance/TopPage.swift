import ClusterModel
import Telemetry

/// Fits the lines of `ddbnode top` to the width of a terminal.
struct TopPage {
    struct Entry {
        let cells: [String?]
        let key: ActivityKey?
        var details: [String] = []
    }

    private static let indent: String = "    "
    /// A statement is abridged to about so many lines.
    private static let statementLines: Int = 3

    /// Nil if lines may have any length.
    let width: Int?

    /// The statements are a column if they all fit, and otherwise each stands below its row.
    func table(_ header: [String], _ entries: [Entry]) -> [String] {
        func details(_ entry: Entry) -> [String] { wrapped(entry.details.map { Self.indent + $0 }) }
        let wide: [String] = StatusScreen.table(
            header + ["DATABASE", "STATEMENT"],
            entries.map { $0.cells + [$0.key?.database, $0.key?.statement] }
        )
        guard let width, wide.contains(where: { $0.count > width }) else {
            return [wide[0]] + zip(wide.dropFirst(), entries).flatMap { [$0] + details($1) }
        }
        let narrow: [String] = StatusScreen.table(header, entries.map(\.cells))
        let rows: [String] = zip(narrow.dropFirst(), entries).flatMap { row, entry in
            let prompt: String = "  " + (entry.key?.database ?? "") + "> "
            return wrapped([row]) + (entry.key.map { statement($0.statement, after: prompt) } ?? []) + details(entry)
        }
        return wrapped([narrow[0]]) + rows
    }

    func statement(_ text: String, after prefix: String) -> [String] {
        guard let width else { return [prefix + text] }
        let plain: String = text.count + prefix.count > width ? text.filter { $0 != "`" } : text
        return wrapped([prefix + Abridgment.of(plain, bytesMax: Self.statementLines * width - prefix.count)])
    }

    /// Breaks lines at spaces, and indents their continuations.
    func wrapped(_ lines: [String]) -> [String] {
        guard let width = width.map({ max($0, 20) }) else { return lines }
        let margin: String = Self.indent + "  "
        return lines.flatMap { line in
            var parts: [String] = []
            var rest: String = line
            while rest.count > width {
                let space: String.Index? = rest.prefix(width + 1).dropFirst(margin.count + 1).lastIndex(of: " ")
                let end: String.Index = space ?? rest.prefix(width).endIndex
                parts.append(String(rest[..<end]))
                rest = margin + rest[end...].drop { $0 == " " }
            }
            return parts + [rest]
        }
    }
}
