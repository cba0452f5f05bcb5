/// Splits interactive or script input into statements and commands.
///
/// Follows the mariadb client's rules for quotes, comments, `DELIMITER` and the commands `\G`, `\g`, `\c` and `\q`.
/// Returns one piece at a time, because a statement may change the dialect of the text that follows it.
struct StatementSplitter {
    enum Piece: Equatable {
        case statement([UInt8], vertical: Bool)
        /// A dot command such as `.status`, which takes up a whole line.
        case command([UInt8])
        /// A statement that exceeded `statementBytesMax` and was discarded.
        case tooLong
        /// A `source` command with the path of the file to run.
        case source(String)
        /// A client command that has no effect, with a message. The script continues.
        case ignored(String)
        /// A client command that fails, with a message.
        case refused(String)
        case quit
    }

    let statementBytesMax: Int

    var delimiter: [UInt8] = Array(";".utf8)
    /// The number of the line on which the last returned piece starts.
    private(set) var pieceLineNumber = 0

    private static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]

    private var currentLine: [UInt8] = []
    private var lineNumber = 0
    /// The next offset to scan in `currentLine`, or nil if the line has been consumed.
    private var scanOffset: Int?
    private var hasInputEnded = false
    private var dialect = SQLDialect()
    /// Whether the script has enabled sandbox mode, which forbids `source`.
    private var isSandboxed = false
    private var batch: StatementBatch?
    private var segments: [StatementBatch.Segment] = []
    private var statement: [UInt8] = []
    private var scanState = ScanState.plain
    /// Whether the scan is inside an executable comment (`/*! … */`), where quotes and comments are recognized but
    /// delimiters are not.
    private var isInExecutableComment = false
    /// Whether the statement contains anything other than whitespace and comments.
    private var hasContent: Bool { !segments.isEmpty }
    private var isTooLong = false

    private enum ScanState: Equatable {
        case plain
        case quoted(by: UInt8)
        /// The scanner is inside quotes and has just read a backslash.
        case escaped(by: UInt8)
        case blockComment
    }

    init(statementBytesMax: Int = 64 << 20) { self.statementBytesMax = statementBytesMax }

    /// Whether a statement has been started but not terminated.
    var isInStatement: Bool { hasContent || scanState != .plain }

    /// Supplies the next line, without its line feed. Call `next` until it returns nil before supplying another.
    mutating func feed(_ line: some Sequence<UInt8>) {
        currentLine = Array(line)
        lineNumber += 1
        if lineNumber == 1, currentLine.starts(with: Self.byteOrderMark) {
            currentLine.removeFirst(Self.byteOrderMark.count)
        }
        scanOffset = 0
    }

    /// Marks the end of a script, so that `next` returns the final statement, which may lack its delimiter. Line
    /// numbers then restart.
    mutating func endInput() { hasInputEnded = true }

    /// Returns the next complete piece, or nil if more input is needed.
    mutating func next(in dialect: SQLDialect) -> Piece? {
        self.dialect = dialect
        while true {
            if let piece = nextBatchStatement() { return piece }
            var pieces: [Piece] = []
            if let offset = scanOffset {
                pieceLineNumber = lineNumber
                scanOffset = scanLine(from: offset, &pieces)
            } else if hasInputEnded {
                hasInputEnded = false
                lineNumber = 0
                if let piece = completeStatement(vertical: false) { return piece }
            } else {
                return nil
            }
            if let piece = pieces.first { return piece }
        }
    }

    mutating func discardStatement() { resetStatement() }

    /// Discards the remaining statements before the last delimiter, as the server does after an error in a
    /// multi-statement request.
    mutating func discardBatch() { batch = nil }

    private mutating func nextBatchStatement() -> Piece? {
        let dialect = self.dialect
        guard let isVertical = batch?.isVertical, let first = batch?.removeStatement(in: dialect) else {
            batch = nil
            return nil
        }
        pieceLineNumber = first.lineNumber
        return .statement(first.text, vertical: isVertical)
    }

    /// Scans until a piece or batch is complete, and returns the offset after it. Returns nil if the line has been
    /// consumed.
    private mutating func scanLine(from start: Int, _ pieces: inout [Piece]) -> Int? {
        let line = currentLine
        if start == 0, !isInStatement {
            // Discard blank lines and comments that precede a statement.
            resetStatement()
            if let whole = parseLineCommand(line) {
                pieces = whole
                return nil
            }
        }
        var offset = start
        while offset < line.count {
            if !isInStatement, let whole = parseInlineDelimiter(line[offset...]) {
                pieces = whole
                return nil
            }
            offset = scanToken(line, offset, &pieces)
            if batch != nil || !pieces.isEmpty { return offset }
        }
        if case .escaped(let quote) = scanState { scanState = .quoted(by: quote) }
        appendToStatement([0x0A])
        return nil
    }

    /// Parses a line that is a complete command by itself. Returns nil for any other line. Applies only between
    /// statements.
    private mutating func parseLineCommand(_ line: [UInt8]) -> [Piece]? {
        let text = line.trimmed
        if text.first == 0x2E {
            return text.lowercasedFirstWord == ".quit" ? [.quit] : [.command(Array(text))]
        }
        let rest = text.drop { !$0.isBlank }.trimmed
        let argument =
            rest.suffix(delimiter.count).elementsEqual(delimiter) ? rest.dropLast(delimiter.count).trimmed : rest
        switch text.lowercasedFirstWord {
        // As in the mariadb client, these commands need no delimiter.
        case "help", "help;", "\\h", "?", "\\?": return argument.isEmpty ? [.command(Array(".help".utf8))] : nil
        case "status", "status;", "\\s": return argument.isEmpty ? [.command(Array(".status".utf8))] : nil
        case "source" where containsDelimiter(argument): return nil
        case "source", "\\.":
            if argument.isEmpty { return nil }
            return isSandboxed
                ? [.refused("source is not allowed in sandbox mode")]
                : [.source(String(decoding: argument, as: UTF8.self))]
        case "use", "\\u": return parseUse(argument)
        case "quit", "exit":
            return rest.isEmpty || rest.elementsEqual(delimiter) || rest.elementsEqual(";".utf8) ? [.quit] : nil
        case "quit;", "exit;": return [.quit]
        case "delimiter", "\\d": return setDelimiter(Self.firstArgument(of: rest))
        default: return nil
        }
    }

    /// Parses the argument of `use`, which is a database name and need not be a valid identifier. Returns nil if the
    /// line must be scanned as SQL.
    private func parseUse(_ argument: ArraySlice<UInt8>) -> [Piece]? {
        guard !containsDelimiter(argument), !argument.contains(0x3B), !argument.contains(0x5C) else { return nil }
        guard let name = Self.firstArgument(of: argument), !name.contains(0x2F), !name.contains(0x23) else {
            return nil
        }
        var text = Array("USE ".utf8)
        if argument.starts(with: name), name.allSatisfy(\.isIdentifierByte) {
            text += name
        } else {
            text.append(0x60)
            for byte in name { text.append(contentsOf: repeatElement(byte, count: byte == 0x60 ? 2 : 1)) }
            text.append(0x60)
        }
        return [.statement(text, vertical: false)]
    }

    /// Parses a `DELIMITER` command that follows a statement or comment on the same line. The current delimiter may
    /// terminate it.
    private mutating func parseInlineDelimiter(_ rest: ArraySlice<UInt8>) -> [Piece]? {
        let text = rest.drop(while: \.isBlank)
        guard text.lowercasedFirstWord == "delimiter" else { return nil }
        guard var argument = Self.firstArgument(of: text.drop { !$0.isBlank }.trimmed) else { return setDelimiter(nil) }
        if argument.count > delimiter.count, !argument.starts(with: delimiter),
            argument.suffix(delimiter.count).elementsEqual(delimiter)
        {
            argument.removeLast(delimiter.count)
        }
        return setDelimiter(argument)
    }

    private mutating func setDelimiter(_ argument: [UInt8]?) -> [Piece] {
        guard let argument else {
            return [.ignored("DELIMITER needs an argument, such as //; the delimiter is unchanged")]
        }
        delimiter = argument
        return []
    }

    private func containsDelimiter(_ text: ArraySlice<UInt8>) -> Bool {
        text.indices.contains { text[$0...].starts(with: delimiter) }
    }

    /// Returns the first word or quoted string of a client command's arguments, without quotes. Returns nil if it is
    /// empty or unterminated.
    private static func firstArgument(of text: ArraySlice<UInt8>) -> [UInt8]? {
        guard let quote = text.first else { return nil }
        guard quote == 0x27 || quote == 0x22 || quote == 0x60 else { return Array(text.prefix { !$0.isBlank }) }
        var argument: [UInt8] = []
        var rest = text.dropFirst()
        while let byte = rest.popFirst() {
            if byte == quote {
                guard rest.first == quote else { return argument.isEmpty ? nil : argument }
                rest = rest.dropFirst()
            }
            argument.append(byte)
        }
        return nil
    }

    /// Returns how many bytes from `offset` can be copied without changing the scan state, including whole quoted
    /// strings. This speeds up dumps.
    private func inertByteCount(_ line: [UInt8], _ offset: Int) -> Int {
        guard scanState == .plain else { return 0 }
        let mark = delimiter.first
        let dialect = self.dialect
        return line.withUnsafeBufferPointer { bytes in
            var end = offset
            while end < bytes.count, bytes[end] != mark {
                switch bytes[end] {
                case 0x27, 0x22, 0x60:
                    guard let after = Self.endOffset(ofQuoteAt: end, bytes, in: dialect) else { return end - offset }
                    end = after
                // These bytes may start a backslash command, start or end a comment, or end a segment.
                case 0x5C, 0x23, 0x2D, 0x2F, 0x2A, 0x3B: return end - offset
                default: end += 1
                }
            }
            return end - offset
        }
    }

    /// Returns the offset after the closing quote, or nil if the string continues on the next line.
    private static func endOffset(ofQuoteAt start: Int, _ bytes: UnsafeBufferPointer<UInt8>, in dialect: SQLDialect)
        -> Int?
    {
        let quote = bytes[start]
        let hasEscapes = dialect.hasEscapes(inside: quote)
        var next = start + 1
        while next < bytes.count, bytes[next] != quote { next += bytes[next] == 0x5C && hasEscapes ? 2 : 1 }
        return next < bytes.count ? next + 1 : nil
    }

    /// Scans one token at `offset` and returns the offset after it.
    private mutating func scanToken(_ line: [UInt8], _ offset: Int, _ pieces: inout [Piece]) -> Int {
        let count: Int = inertByteCount(line, offset)
        if count > 0 {
            let idle = line[offset..<offset + count]
            if idle.contains(where: { !$0.isBlank }) { recordContent() }
            appendToStatement(idle)
            return offset + count
        }
        let byte = line[offset]
        let pair = line[offset...].prefix(2)
        var length = 1
        switch scanState {
        case .plain: return scanUnquoted(line, offset, &pieces)
        case .escaped(let quote): scanState = .quoted(by: quote)
        case .quoted(let quote):
            if byte == quote { scanState = .plain }
            if byte == 0x5C, dialect.hasEscapes(inside: quote) { scanState = .escaped(by: quote) }
        case .blockComment:
            if pair.elementsEqual("*/".utf8) {
                scanState = .plain
                length = 2
            }
        }
        appendToStatement(line[offset..<offset + length])
        return offset + length
    }

    private mutating func scanUnquoted(_ line: [UInt8], _ offset: Int, _ pieces: inout [Piece]) -> Int {
        let rest = line[offset...]
        if isInExecutableComment, rest.starts(with: "*/".utf8) {
            isInExecutableComment = false
            appendToStatement(rest.prefix(2))
            return offset + 2
        }
        if !isInExecutableComment, let next = scanTerminator(rest, &pieces) { return next }
        // Before a statement, two dashes start a comment even if no whitespace follows.
        if !hasContent, rest.starts(with: "--".utf8) { return line.count }
        if Self.beginsLineComment(rest) {
            appendToStatement(rest)
            return line.count
        }
        if rest.starts(with: "/*".utf8) { return scanCommentStart(rest) }
        let byte = line[offset]
        // A backslash at the end of a line only continues the statement.
        if byte == 0x5C, rest.count == 1 { return line.count }
        if byte == 0x3B, !isInExecutableComment {
            endSegment()
            return offset + 1
        }
        if byte == 0x27 || byte == 0x22 || byte == 0x60 { scanState = .quoted(by: byte) }
        if !byte.isBlank { recordContent() }
        appendToStatement([byte])
        return offset + 1
    }

    /// Handles a delimiter or a backslash command and returns the offset after it. Returns nil if there is neither.
    private mutating func scanTerminator(_ rest: ArraySlice<UInt8>, _ pieces: inout [Piece]) -> Int? {
        if rest.starts(with: delimiter) {
            if let piece = completeStatement(vertical: false) { pieces.append(piece) }
            return rest.startIndex + delimiter.count
        }
        guard rest.first == 0x5C, let end = runBackslashCommand(rest.dropFirst().first, &pieces) else { return nil }
        return end ? rest.endIndex : rest.startIndex + 2
    }

    private mutating func scanCommentStart(_ rest: ArraySlice<UInt8>) -> Int {
        let isExecutable = rest.starts(with: "/*!".utf8) || rest.starts(with: "/*M!".utf8)
        // Dumps start with `/*M!999999\-`, which enables the mariadb client's sandbox mode. No server runs it, so treat
        // it as a plain comment.
        let enablesSandbox = rest.starts(with: "/*M!999999\\-".utf8) || rest.starts(with: "/*!999999\\-".utf8)
        if enablesSandbox { isSandboxed = true }
        if isExecutable, !enablesSandbox {
            isInExecutableComment = true
            recordContent()
        } else {
            scanState = .blockComment
        }
        appendToStatement(rest.prefix(2))
        return rest.startIndex + 2
    }

    /// Runs the backslash command `byte`. Returns whether to ignore the rest of the line, or nil if `byte` is not a
    /// command.
    private mutating func runBackslashCommand(_ byte: UInt8?, _ pieces: inout [Piece]) -> Bool? {
        switch byte {
        case 0x47, 0x67:
            if let piece = completeStatement(vertical: byte == 0x47) { pieces.append(piece) }
            return false
        case 0x63:
            resetStatement()
            return false
        case 0x71:
            resetStatement()
            pieces.append(.quit)
            return true
        default: return nil
        }
    }

    /// Whether `rest` starts with `#`, or with `--` followed by whitespace or the end of the line.
    private static func beginsLineComment(_ rest: ArraySlice<UInt8>) -> Bool {
        rest.first == 0x23 || (rest.starts(with: "--".utf8) && (rest.dropFirst(2).first.map { $0 <= 0x20 } ?? true))
    }

    private mutating func appendToStatement(_ bytes: some Collection<UInt8>) {
        isTooLong = isTooLong || statement.count + bytes.count > statementBytesMax
        if isTooLong { statement = [] } else { statement.append(contentsOf: bytes) }
    }

    /// Starts a segment unless one is open. Call before appending anything other than whitespace and comments.
    private mutating func recordContent() {
        if let last = segments.last, last.endOffset == nil || isTooLong { return }
        let segment = StatementBatch.Segment(
            lineNumber: lineNumber,
            startOffset: hasContent ? statement.count : 0,
            endOffset: nil
        )
        segments.append(segment)
    }

    /// Handles a semicolon that is not the delimiter.
    private mutating func endSegment() {
        guard let index = segments.indices.last else { return }
        if segments[index].endOffset == nil { segments[index].endOffset = statement.count }
        appendToStatement([0x3B])
    }

    /// Turns the collected text into `batch`. Returns a piece instead if the text is too long or is a client command.
    private mutating func completeStatement(vertical: Bool) -> Piece? {
        defer { resetStatement() }
        guard let first = segments.first else { return nil }
        pieceLineNumber = first.lineNumber
        if isTooLong { return .tooLong }
        let text = statement
        let isClientCommand = ["source", "status", "quit", "exit", "delimiter"].contains(
            text.trimmed.lowercasedFirstWord
        )
        if isClientCommand, let pieces = parseLineCommand(text) { return pieces.first }
        batch = StatementBatch(text: text, segments: segments[...], isVertical: vertical)
        return nil
    }

    private mutating func resetStatement() {
        statement = []
        scanState = .plain
        isInExecutableComment = false
        segments = []
        isTooLong = false
    }
}

extension UInt8 {
    /// Whether the byte is ASCII whitespace.
    var isBlank: Bool { self == 0x20 || (0x09...0x0D).contains(self) }

    /// Whether the byte may occur in an unquoted identifier.
    fileprivate var isIdentifierByte: Bool {
        switch self {
        case 0x24, 0x30...0x39, 0x41...0x5A, 0x5F, 0x61...0x7A, 0x80...0xFF: true
        default: false
        }
    }
}

extension BidirectionalCollection<UInt8> where SubSequence: BidirectionalCollection<UInt8> {
    var trimmed: SubSequence {
        guard let last = lastIndex(where: { !$0.isBlank }) else { return self[endIndex...] }
        return self[...last].drop(while: \.isBlank)
    }

    /// The text up to the first whitespace, in lower case and limited to 16 bytes.
    var lowercasedFirstWord: String { String(decoding: prefix(16).prefix { !$0.isBlank }, as: UTF8.self).lowercased() }
}
