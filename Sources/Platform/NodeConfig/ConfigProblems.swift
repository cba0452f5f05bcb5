import JSONCoding

/// One error in a configuration.
package struct Problem: Sendable, Hashable, CustomStringConvertible {
    /// The file path as given. Nil for command-line flags and for missing settings.
    package let filePath: String?
    /// The 1-based line number, or nil if the error has no single line.
    package let line: Int?
    /// The 1-based column, in characters.
    package let column: Int?
    /// The key path (`limits.lineBytes`) or flag (`--listen`). Nil if the error concerns the file as a whole.
    package let key: String?
    /// Describes the error and how to fix it.
    package let message: String

    init(source: String? = nil, place: TextLocation? = nil, key: String? = nil, message: String) {
        self.filePath = source
        self.line = place?.line
        self.column = place?.column
        self.key = key
        self.message = message
    }

    /// For example, `node.json:12: limits.lineBytes: must be 1024 to 1073741824, is "many"`. The column is included
    /// only if there is no key.
    package var description: String {
        let place = [filePath, line.map(String.init), key == nil ? column.map(String.init) : nil].compactMap(\.self)
            .joined(separator: ":")
        return [place.isEmpty ? nil : place, key, message].compactMap(\.self).joined(separator: ": ")
    }
}

/// All errors in a configuration, in file order. Never empty.
package struct ConfigProblems: Error, Sendable, Equatable, CustomStringConvertible {
    /// The maximum number of errors listed. The rest are only counted.
    package static let listedProblemsMax = 100

    package let problems: [Problem]

    init(_ problems: [Problem]) {
        self.problems = problems.enumerated().sorted {
            ($0.element.line ?? .max, $0.element.column ?? .max, $0.offset) < (
                $1.element.line ?? .max, $1.element.column ?? .max, $1.offset
            )
        }.map(\.element)
    }

    /// One error per line, without a trailing newline.
    package var description: String {
        let listed = problems.prefix(Self.listedProblemsMax).map(\.description)
        let others = problems.count - listed.count
        return (listed + (others > 0 ? ["and \(others) more problems"] : [])).joined(separator: "\n")
    }
}
