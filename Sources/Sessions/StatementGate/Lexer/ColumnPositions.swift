/// Finds the numbers that stand for columns, as in `ORDER BY 2, 1`. They belong to a statement's shape, unlike values.
struct ColumnPositions {
    private static let digitsMax: Int = 3

    /// The number of parentheses that are open in a list after BY, or nil outside such a list.
    private var depth: Int?
    private var isAtItem: Bool = false

    /// Call this for each token in turn.
    @inline(__always)
    mutating func isPosition(_ token: Token, in text: UnsafeRawBufferPointer) -> Bool {
        guard token.kind == .word, token.range.count == 2, spells("by", token, text) else {
            return depth != nil && isPositionInList(token, text)
        }
        depth = 0
        isAtItem = true
        return false
    }

    private mutating func isPositionInList(_ token: Token, _ text: UnsafeRawBufferPointer) -> Bool {
        guard let open = depth else { return false }
        let wasAtItem: Bool = isAtItem
        isAtItem = open == 0 && token.isPunctuation(",")
        if token.isPunctuation("(") {
            depth = open + 1
        } else if token.isPunctuation(")") {
            depth = open == 0 ? nil : open - 1
        } else if open == 0, beginsOtherList(token, text) {
            depth = nil
        }
        return wasAtItem && token.kind == .number && token.range.count <= Self.digitsMax
    }

    private func beginsOtherList(_ token: Token, _ text: UnsafeRawBufferPointer) -> Bool {
        switch token.keyword {
        case .select?, .update?, .set?, .values?, .returning?: true
        default: token.isPunctuation(";") || token.kind == .word && spells("limit", token, text)
        }
    }

    private func spells(_ word: String, _ token: Token, _ text: UnsafeRawBufferPointer) -> Bool {
        text[token.range].lazy.map(lowercased).elementsEqual(word.utf8)
    }
}
