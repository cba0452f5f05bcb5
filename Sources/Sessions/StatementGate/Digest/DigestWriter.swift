/// Lays out the tokens of a digest, and leaves out each item of a list that repeats the one before it.
struct DigestWriter {
    /// The list in a statement, in a pair of parentheses, or between CASE and END.
    private struct List {
        enum Separator { case comma, or, when }

        var isCase: Bool = false
        /// Whether it follows IN.
        var isSet: Bool = false
        /// The offsets in `bytes` of the current item and of the separator before it.
        var itemStart: Int = 0, separatorStart: Int = 0
        var separator: Separator?
        var previousItem: Range<Int>?
        /// Whether `...` follows the previous item.
        var isMarked: Bool = false
    }

    private static let bytesMax: Int = 64 << 10
    private static let depthMax: Int = 256
    private static let value: UInt8 = UInt8(ascii: "?"), space: UInt8 = UInt8(ascii: " ")
    /// Each ends a list, and may begin another.
    private static let clauseWords: [String] = [
        "select", "from", "where", "on", "having", "group", "order", "by", "limit", "for", "union", "values", "value",
        "set", "returning",
    ]

    private var bytes: [UInt8] = []
    private var list: List = List()
    private var outerLists: [List] = []
    private var previous: Token = Token()
    /// The FNV-1a hash of the text that has been dropped from `bytes`.
    private var droppedHash: UInt64 = 0xcbf2_9ce4_8422_2325
    private(set) var hasDroppedText: Bool = false

    var text: String { String(decoding: bytes, as: UTF8.self) }
    var checksum: UInt64 { hashed(bytes[...]) }

    private func hashed(_ part: ArraySlice<UInt8>) -> UInt64 {
        part.reduce(droppedHash) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
    }

    mutating func addValue() {
        let token: Token = Token(kind: .string)
        // Adjacent strings are one value.
        guard previous.kind != .string else { return }
        withUnsafeBytes(of: Self.value) { append(token, $0) }
    }

    mutating func add(_ token: Token, _ text: UnsafeRawBufferPointer) {
        let isInCase: Bool = list.isCase
        if token.isPunctuation("(") || token.keyword == .case {
            let isSet: Bool = previous.keyword == .in
            append(token, text)
            guard outerLists.count < Self.depthMax else { return }
            outerLists.append(list)
            list = List(isCase: token.keyword == .case, isSet: isSet, itemStart: bytes.count)
        } else if token.isPunctuation(")") || isInCase && token.keyword == .end {
            endItem()
            if list.isSet, list.separator == nil, bytes[list.itemStart...] == [Self.value] { bytes += ", ...".utf8 }
            list = outerLists.popLast() ?? List()
            append(token, text)
        } else if let separator = separator(token) {
            endItem()
            if list.separator != nil, list.separator != separator { list.previousItem = nil }
            list.separator = separator
            list.separatorStart = bytes.count
            append(token, text)
            list.itemStart = bytes.count
        } else if isInCase ? token.keyword == .else : endsList(token, text) {
            endItem()
            append(token, text)
            list = List(isCase: isInCase, itemStart: bytes.count)
        } else {
            append(token, text)
        }
    }

    mutating func end(isWhole: Bool) {
        endItem()
        if previous.isPunctuation(";") { bytes.removeLast() }
        if !isWhole { bytes += " ...".utf8 }
    }

    // MARK: Lists

    private func separator(_ token: Token) -> List.Separator? {
        if list.isCase { return token.keyword == .when ? .when : nil }
        return token.isPunctuation(",") ? .comma : token.keyword == .or ? .or : nil
    }

    private func endsList(_ token: Token, _ text: UnsafeRawBufferPointer) -> Bool {
        token.isPunctuation(";")
            || token.kind == .word && !previous.isPunctuation(".") && text.spellsOne(of: Self.clauseWords)
    }

    /// Rows and the branches of a CASE leave no mark, so that a list of one has the text of a longer one.
    private mutating func endItem() {
        let hasSpace: Bool = list.itemStart < bytes.count && bytes[list.itemStart] == Self.space
        let start: Int = list.itemStart + (hasSpace ? 1 : 0)
        if previous.keyword == .default, start == bytes.count - "DEFAULT".utf8.count {
            bytes.replaceSubrange(start..., with: [Self.value])
        }
        guard let former = list.previousItem, bytes[former] == bytes[start...], bytes[former].contains(Self.value)
        else {
            list.previousItem = start..<bytes.count
            list.isMarked = false
            return
        }
        let leavesMark: Bool = list.separator == .or || list.separator == .comma && former.count == 1
        if leavesMark, !list.isMarked {
            bytes.replaceSubrange(start..., with: "...".utf8)
            list.isMarked = true
        } else {
            bytes.removeSubrange(list.separatorStart...)
        }
    }

    // MARK: Layout

    private mutating func append(_ token: Token, _ text: UnsafeRawBufferPointer) {
        if bytes.count > Self.bytesMax { dropText() }
        if needsSpace(before: token) { bytes.append(Self.space) }
        switch token.kind {
        case .quotedName: bytes += [0x60] + text.prefix(256).map { max($0, Self.space) } + [0x60]
        case .userVariable: bytes += [0x40] + text.prefix(256).map { max($0, Self.space) }
        case .punctuation: bytes.append(token.byte)
        default: bytes += text.prefix(256)
        }
        previous = token
    }

    /// Keeps the start and the end of a text that no repetition has shortened enough.
    private mutating func dropText() {
        let dropped: Range<Int> = Self.bytesMax / 2..<bytes.count - Self.bytesMax / 8
        droppedHash = hashed(bytes[dropped])
        hasDroppedText = true
        bytes.replaceSubrange(dropped, with: " ... ".utf8)
        outerLists = outerLists.map { List(isCase: $0.isCase) }
        list = List(isCase: list.isCase)
    }

    /// This depends only on the tokens, so the statement's original layout does not matter.
    private func needsSpace(before token: Token) -> Bool {
        if bytes.isEmpty || previous.kind == .systemVariable || isPunctuation("(.", previous)
            || isPunctuation("),.;", token)
        {
            return false
        }
        return !(isPunctuation("<>=!|&", previous) && isPunctuation("<>=|&", token))
    }

    private func isPunctuation(_ signs: String, _ token: Token) -> Bool {
        token.kind == .punctuation && signs.utf8.contains(token.byte)
    }
}
