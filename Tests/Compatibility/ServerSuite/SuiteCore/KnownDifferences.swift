/// Differences that are meant, or of no account: a list in a file, each with its reason.
///
/// A line is `file | text | reason`: the file's path ends so (`*`: any), and the statement holds the text, whatever the
/// case (`*`: any statement of the file; `=` before the text: it is the whole statement). Lines that begin with `#` are
/// comments. A reason that begins with `not run: ` has the statement passed over on both sides.
package struct KnownDifferences: Sendable {
    private struct Entry: Sendable {
        let file: String
        let text: String
        let reason: String

        func isAbout(_ file: String, _ statement: String) -> Bool {
            guard self.file == "*" || file.hasSuffix(self.file) else { return false }
            return text == "*" || (text.hasPrefix("=") ? statement == text.dropFirst() : statement.contains(text))
        }
    }

    /// A line that can't be read.
    package struct Problem: Error, Equatable {
        package let line: Int

        package init(line: Int) { self.line = line }
    }

    private let differences: [Entry]
    private let skipped: [Entry]

    package init(_ text: String) throws(Problem) {
        var entries: [Entry] = []
        for (number, line) in text.split(separator: "\n", omittingEmptySubsequences: false).enumerated()
        where !line.isEmpty && !line.hasPrefix("#") {
            let fields = line.split(separator: "|", maxSplits: 2).map { String($0.trimmingBlanks) }
            guard fields.count == 3, fields.allSatisfy({ !$0.isEmpty }) else { throw Problem(line: number + 1) }
            entries.append(Entry(file: fields[0], text: fields[1].lowercased(), reason: fields[2]))
        }
        differences = entries.filter { !$0.reason.hasPrefix("not run: ") }
        skipped = entries.filter { $0.reason.hasPrefix("not run: ") }
    }

    /// Why the statement may be answered differently; nil: it may not.
    package func reason(file: String, statement: String) -> String? { reason(in: differences, file, statement) }

    /// Why the statement is not run on either side; nil: it is.
    package func reasonToSkip(file: String, statement: String) -> String? { reason(in: skipped, file, statement) }

    private func reason(in entries: [Entry], _ file: String, _ statement: String) -> String? {
        guard !entries.isEmpty else { return nil }
        let statement = statement.lowercased()
        return entries.first { $0.isAbout(file, statement) }?.reason
    }
}

extension Substring {
    fileprivate var trimmingBlanks: Substring {
        var text = drop { $0 == " " }
        while text.last == " " { text.removeLast() }
        return text
    }
}
