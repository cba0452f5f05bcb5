/// Shortens the text of a digest so that its tables and its conditions remain.
package enum Abridgment {
    /// Leaves out lists of columns, the longest first, and then the middle of the text.
    package static func of(_ text: String, bytesMax: Int) -> String {
        guard text.utf8.count > bytesMax else { return text }
        var items: [Substring?] = text.split(separator: ", ", omittingEmptySubsequences: false)
        var excess: Int = text.utf8.count - bytesMax
        for run in columnRuns(in: items).sorted(by: { $0.count > $1.count }) where excess > 0 {
            excess -= items[run].reduce(0) { $0 + ($1?.utf8.count ?? 0) + 2 } - "..., ".utf8.count
            items.replaceSubrange(run, with: ["..."] + Array(repeating: nil, count: run.count - 1))
        }
        let shorter: String = items.compactMap { $0 }.joined(separator: ", ")
        guard shorter.utf8.count > bytesMax else { return shorter }
        let half: Int = max(0, bytesMax - " ... ".utf8.count) / 2
        let head: String = String(decoding: shorter.utf8.prefix(half), as: UTF8.self)
        let tail: String = String(decoding: shorter.utf8.suffix(half), as: UTF8.self)
        // The cut may have split a word, or a character.
        let headEnd: String.Index = head.lastIndex(of: " ") ?? head.dropLast().endIndex
        let tailStart: String.Index = tail.firstIndex(of: " ") ?? tail.dropFirst(3).startIndex
        return "\(head[..<headEnd]) ... \(tail[tailStart...].trimmingPrefix(" "))"
    }

    private static func columnRuns(in items: [Substring?]) -> [Range<Int>] {
        let runs: [ArraySlice<Substring?>] = items.split { $0.map(isColumn) != true }
        return runs.map(\.indices).filter { $0.count >= 2 }
    }

    /// Whether the item is a name, a name with an alias, or an assignment of a value.
    private static func isColumn(_ item: Substring) -> Bool {
        let words: [Substring] = item.split(separator: " ")
        let hasForm: Bool = words.count == 1 || words.count == 3 && ["as", "="].contains(words[1].lowercased())
        return hasForm && !item.contains { $0 == "(" || $0 == ")" }
    }
}
