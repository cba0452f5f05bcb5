/// Splits interactive or script input into statements and commands.
///
/// Recognizes quotes and comments as in MariaDB's default SQL mode, the client commands `\G`, `\g`, `\c` and `\q`, and `DELIMITER`. It does
/// not parse the statements.
struct StatementSplitter {
    enum Piece: Equatable {
        case statement([UInt8], vertical: Bool)
        /// A dot command such as `.status`, which takes up a whole line.
        case command([UInt8])
        /// A statement that exceeded `statementBytesMax` and was discarded.
        case tooLong
        /// A `source` command with the path of the file to run.
        case source(String)
        case quit
    }

    let statementBytesMax: Int

    private var statement: [UInt8] = []
    private var scanState = ScanState.plain
    /// Whether the scan is inside an executable comment (`/*! … */`), where quotes and comments are recognized but delimiters are not.
    private var isInExecutableComment = false
    /// Whether the statement contains anything other than whitespace and comments.
    private var hasContent = false
    private var isTooLong = false
    private var delimiter: [UInt8] = Array(";".utf8)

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

    /// Adds a line, without its line ending, and returns the pieces that it completes.
    mutating func add(_ line: some Sequence<UInt8>) -> [Piece] {
        let line = Array(line)
        if !isInStatement {
            // Discard blank lines and comments that precede a statement.
            resetStatement()
            if let whole = parseLineCommand(line) { return whole }
        }
        var pieces: [Piece] = []
        var offset = 0
        while offset < line.count { offset = scanToken(line, offset, &pieces) }
        if case .escaped(let quote) = scanState { scanState = .quoted(by: quote) }
        appendToStatement([0x0A])
        return pieces
    }

    mutating func discardStatement() { resetStatement() }

    /// Returns the final statement, which may lack its delimiter. Call at the end of input.
    mutating func finish() -> Piece? {
        completeStatement(vertical: false)
    }

    /// Parses a line that is a complete command by itself. Returns nil for any other line. Applies only between statements.
    private mutating func parseLineCommand(_ line: [UInt8]) -> [Piece]? {
        let text = line.trimmed
        if text.first == 0x2E {
            return text.lowercasedFirstWord == ".quit" ? [.quit] : [.command(Array(text))]
        }
        let rest = text.drop { !$0.isBlank }.trimmed
        let argument = rest.suffix(delimiter.count).elementsEqual(delimiter) ? rest.dropLast(delimiter.count).trimmed : rest
        switch text.lowercasedFirstWord {
        // As in the mariadb client, these commands need no delimiter.
        case "help", "help;", "\\h", "?", "\\?": return argument.isEmpty ? [.command(Array(".help".utf8))] : nil
        case "status", "status;", "\\s": return argument.isEmpty ? [.command(Array(".status".utf8))] : nil
        case "source", "\\.": return argument.isEmpty ? nil : [.source(String(decoding: argument, as: UTF8.self))]
        case "use", "\\u":
            guard !argument.isEmpty, !argument.contains(where: { $0.isBlank || $0 == 0x3B || $0 == 0x2F || $0 == 0x23 }) else { return nil }
            return [.statement(Array("USE ".utf8) + argument, vertical: false)]
        case "quit", "exit":
            let rest = text.dropFirst(4).trimmed
            return rest.isEmpty || rest.elementsEqual(delimiter) || rest.elementsEqual(";".utf8) ? [.quit] : nil
        case "quit;", "exit;": return [.quit]
        case "delimiter":
            let words = text.split(whereSeparator: \.isBlank)
            guard words.count == 2 else { return nil }
            delimiter = Array(words[1])
            return []
        default: return nil
        }
    }

    /// Returns how many bytes from `offset` can be copied without changing the scan state, including whole quoted strings. This speeds up dumps.
    private func inertByteCount(_ line: [UInt8], _ offset: Int) -> Int {
        guard scanState == .plain else { return 0 }
        let mark = delimiter.first
        return line.withUnsafeBufferPointer { bytes in
            var end = offset
            while end < bytes.count, bytes[end] != mark {
                switch bytes[end] {
                case 0x27, 0x22, 0x60:
                    guard let after = Self.endOffset(ofQuoteAt: end, bytes) else { return end - offset }
                    end = after
                // These bytes may start a backslash command, or start or end a comment.
                case 0x5C, 0x23, 0x2D, 0x2F, 0x2A: return end - offset
                default: end += 1
                }
            }
            return end - offset
        }
    }

    /// Returns the offset after the closing quote, or nil if the string continues on the next line.
    private static func endOffset(ofQuoteAt start: Int, _ bytes: UnsafeBufferPointer<UInt8>) -> Int? {
        let quote = bytes[start]
        var next = start + 1
        while next < bytes.count, bytes[next] != quote { next += bytes[next] == 0x5C && quote != 0x60 ? 2 : 1 }
        return next < bytes.count ? next + 1 : nil
    }

    /// Scans one token at `offset` and returns the offset after it.
    private mutating func scanToken(_ line: [UInt8], _ offset: Int, _ pieces: inout [Piece]) -> Int {
        if case let count = inertByteCount(line, offset), count > 0 {
            let idle = line[offset..<offset + count]
            if !hasContent { hasContent = idle.contains { !$0.isBlank } }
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
            if byte == 0x5C, quote != 0x60 { scanState = .escaped(by: quote) }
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
        if Self.beginsLineComment(rest) {
            appendToStatement(rest)
            return line.count
        }
        if rest.starts(with: "/*".utf8) { return scanCommentStart(rest) }
        let byte = line[offset]
        if byte == 0x27 || byte == 0x22 || byte == 0x60 { scanState = .quoted(by: byte) }
        if !byte.isBlank { hasContent = true }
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
        // Dumps start with `/*M!999999\-`, which enables the mariadb client's sandbox mode. No server runs it, so treat it as a plain comment.
        if isExecutable, !rest.starts(with: "/*M!999999\\-".utf8) {
            isInExecutableComment = true
            hasContent = true
        } else {
            scanState = .blockComment
        }
        appendToStatement(rest.prefix(2))
        return rest.startIndex + 2
    }

    /// Runs the backslash command `byte`. Returns whether to ignore the rest of the line, or nil if `byte` is not a command.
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

    private mutating func completeStatement(vertical: Bool) -> Piece? {
        defer { resetStatement() }
        guard hasContent || scanState != .plain else { return nil }
        return isTooLong ? .tooLong : .statement(Array(statement.trimmed), vertical: vertical)
    }

    private mutating func resetStatement() {
        statement = []
        scanState = .plain
        isInExecutableComment = false
        hasContent = false
        isTooLong = false
    }
}

extension UInt8 {
    /// Whether the byte is ASCII whitespace.
    var isBlank: Bool { self == 0x20 || (0x09...0x0D).contains(self) }
}

extension BidirectionalCollection<UInt8> where SubSequence: BidirectionalCollection<UInt8> {
    var trimmed: SubSequence {
        guard let last = lastIndex(where: { !$0.isBlank }) else { return self[endIndex...] }
        return self[...last].drop(while: \.isBlank)
    }

    /// The text up to the first whitespace, in lower case and limited to 16 bytes.
    var lowercasedFirstWord: String { String(decoding: prefix(16).prefix { !$0.isBlank }, as: UTF8.self).lowercased() }
}
