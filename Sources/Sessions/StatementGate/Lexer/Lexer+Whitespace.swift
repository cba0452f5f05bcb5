extension Lexer {
    /// Skips whitespace and comments, including the delimiters of executable comments.
    @inline(__always)
    mutating func skipWhitespace() throws(ClassificationError.Reason) {
        while let byte = peek() {
            if isWhitespace(byte) || byte == extraWhitespaceByte {
                position += 1
            } else if byte == 0x23 || byte == 0x2D || byte == 0x2F || byte == 0x2A {
                guard try skipComment(byte) else { return }
            } else {
                return
            }
        }
    }

    /// Returns false if the byte does not start a comment.
    private mutating func skipComment(_ byte: UInt8) throws(ClassificationError.Reason) -> Bool {
        switch byte {
        case 0x23:
            try skipLineComment()
        case 0x2D where hasCharacter("-", at: 1) && isSpaceOrControl(peek(2) ?? 0):
            try skipLineComment()
        // The server treats some non-ASCII bytes as control characters, which would make `--` start a comment.
        case 0x2D where hasCharacter("-", at: 1) && mode.charset != .utf8 && peek(2).map({ $0 >= 0x80 }) == true:
            throw .strayCharacter
        case 0x2F where hasCharacter("*", at: 1):
            try skipBlockComment()
        case 0x2A where insideExecutableComment && hasCharacter("/", at: 1):
            insideExecutableComment = false
            position += 2
        default:
            return false
        }
        hasPassedComment = true
        return true
    }

    private mutating func skipLineComment() throws(ClassificationError.Reason) {
        while let byte = peek(), byte != 0x0A { try skipCommentByte(byte) }
    }

    private mutating func skipBlockComment() throws(ClassificationError.Reason) {
        guard let version = VersionComment(in: text, at: position) else {
            position += 2
            return try skipToCommentEnd(nested: false)
        }
        position = version.contentOffset
        if version.isExecuted(assuming: assumedVersion) {
            // Executable comments do not nest: the first `*/` ends both the inner and the outer one.
            insideExecutableComment = true
        } else {
            // MariaDB allows one level of nested comments inside a version comment that it skips.
            try skipToCommentEnd(nested: true)
        }
    }

    private mutating func skipToCommentEnd(nested: Bool) throws(ClassificationError.Reason) {
        while true {
            position = text.offset(from: position, of: 0x2A, 0x2F, 0)
            guard let byte = peek() else { break }
            if byte == 0x2A, hasCharacter("/", at: 1) {
                position += 2
                return
            }
            if nested, byte == 0x2F, hasCharacter("*", at: 1) {
                position += 2
                try skipToCommentEnd(nested: false)
            } else {
                try skipCommentByte(byte)
            }
        }
        throw .unterminatedComment
    }

    private mutating func skipCommentByte(_ byte: UInt8) throws(ClassificationError.Reason) {
        if byte == 0 { throw .nulByte }
        position += 1
    }
}

/// The opening of a `/*! … */` or `/*M! … */` comment.
struct VersionComment {
    /// The minimum server version, or nil if every server executes the comment.
    let version: Int?
    let isMariaDBOnly: Bool
    /// The offset at which the comment's content starts.
    let contentOffset: Int

    /// The oldest supported server version. A version comment up to this number is executed by every supported server.
    static let oldestServerVersion = 100_600
    /// No real server has this version or a higher one. Dumps use such versions to hide text from all servers.
    private static let neverExecutedVersion = 990_000

    init?(in text: UnsafeRawBufferPointer, at start: Int) {
        func byte(_ offset: Int) -> UInt8 { start + offset < text.count ? text[start + offset] : 0 }
        guard byte(0) == 0x2F, byte(1) == 0x2A else { return nil }
        isMariaDBOnly = byte(2) == 0x4D
        let head = isMariaDBOnly ? 4 : 3
        guard byte(head - 1) == 0x21 else { return nil }
        var digits = 0
        var value = 0
        while digits < 6, isDigit(byte(head + digits)) {
            value = value * 10 + Int(byte(head + digits) - 0x30)
            digits += 1
        }
        version = digits >= 5 ? value : nil
        contentOffset = start + head + (digits >= 5 ? digits : 0)
    }

    /// Whether the version belongs to MySQL 5.7 or later. MariaDB skips such comments.
    private var isMySQLOnly: Bool {
        guard let version, !isMariaDBOnly else { return false }
        return (50_700...99_999).contains(version)
    }

    /// Whether some supported server may skip the comment.
    var isVersionDependent: Bool {
        guard let version else { return false }
        return version > Self.oldestServerVersion && version < Self.neverExecutedVersion || isMySQLOnly
    }

    func isExecuted(assuming server: Int?) -> Bool {
        guard let version else { return true }
        guard version < Self.neverExecutedVersion else { return false }
        guard let server else { return true }
        return version <= server && !isMySQLOnly
    }
}
