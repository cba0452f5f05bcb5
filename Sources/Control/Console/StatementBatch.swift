/// The text before a delimiter. With a custom delimiter it may contain several statements, which the node accepts only
/// one at a time.
struct StatementBatch {
    /// The text between two semicolons that are outside quotes and comments. A compound statement consists of several
    /// segments.
    struct Segment {
        let lineNumber: Int
        let startOffset: Int
        /// The offset of the semicolon, or nil if none follows.
        var endOffset: Int?
    }

    let text: [UInt8]
    /// The segments that have not been returned yet.
    var segments: ArraySlice<Segment>
    let isVertical: Bool

    /// Removes and returns the first statement. If its end cannot be determined, returns all remaining text, so that
    /// the node reports the error.
    mutating func removeStatement(in dialect: SQLDialect) -> (text: [UInt8], lineNumber: Int)? {
        guard let first = segments.first else { return nil }
        let count = segmentCountOfFirstStatement(in: dialect)
        let statement = Array(leadingText(segmentCount: count).trimmed)
        segments = segments.dropFirst(count)
        return (statement, first.lineNumber)
    }

    private func segmentCountOfFirstStatement(in dialect: SQLDialect) -> Int {
        let total = segments.count
        if total == 1 || dialect.isOneStatement(leadingText(segmentCount: 1)) { return 1 }
        // A single stored program is the usual case, and needs no search.
        if dialect.isOneStatement(leadingText(segmentCount: total)) { return total }
        return (2..<total).first { dialect.isOneStatement(leadingText(segmentCount: $0)) } ?? total
    }

    private func leadingText(segmentCount: Int) -> ArraySlice<UInt8> {
        let leading = segments.prefix(segmentCount)
        let start = leading.first?.startOffset ?? 0
        let end = leading.last?.endOffset ?? text.count
        return text[start..<end]
    }
}
