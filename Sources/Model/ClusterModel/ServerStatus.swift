/// The session status flags that the server sends at the end of each result.
@usableFromInline package struct ServerStatus: OptionSet, Sendable {
    @usableFromInline package let rawValue: UInt16
    @inlinable package init(rawValue: UInt16) { self.rawValue = rawValue }

    package static let inTransaction = ServerStatus(rawValue: 0x0001)
    package static let autocommit = ServerStatus(rawValue: 0x0002)
    /// Another result of the same request follows.
    package static let moreResults = ServerStatus(rawValue: 0x0008)
    package static let noIndexUsed: ServerStatus = ServerStatus(rawValue: 0x0020)
    /// A cursor is open, so rows must be fetched with COM_STMT_FETCH.
    package static let cursorExists = ServerStatus(rawValue: 0x0040)
    /// The cursor has no more rows.
    package static let lastRowSent = ServerStatus(rawValue: 0x0080)
    /// The session's `sql_mode` has NO_BACKSLASH_ESCAPES. Drivers check this flag to decide how to escape values.
    package static let noBackslashEscapes = ServerStatus(rawValue: 0x0200)
    package static let inReadOnlyTransaction = ServerStatus(rawValue: 0x2000)
    /// The session's `sql_mode` has ANSI_QUOTES.
    package static let ansiQuotes = ServerStatus(rawValue: 0x8000)
    /// The packet includes a `SessionChange`.
    package static let sessionChanged = ServerStatus(rawValue: 0x4000)
}
