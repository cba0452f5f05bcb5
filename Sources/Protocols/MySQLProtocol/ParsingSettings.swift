import ByteCoding

/// A session's changes to the settings under which the server parses a statement. A nil field has the value of the
/// login.
///
/// A server parses a prepared statement once. A node prepares it again on whichever connection executes it, so it must
/// know whether the text still means the same.
package final class ParsingSettings: Sendable, Equatable {
    private let values: ParsingValues

    package init() { values = ParsingValues() }
    private init(_ values: ParsingValues) { self.values = values }

    package static func == (one: ParsingSettings, other: ParsingSettings) -> Bool {
        one === other || one.values == other.values
    }

    /// Returns the settings after a statement for which the server has reported this change.
    ///
    /// - Parameters:
    ///   - literalSQL: the statement, if it assigns only literals. No other statement's text determines a collation.
    ///   - mayBeTemporary: whether the server may have restored the reported variables since, which leaves their values
    ///     unknown.
    package func recording(_ change: SessionChange, literalSQL: [UInt8]?, mayBeTemporary: Bool) -> ParsingSettings {
        var changed: ParsingValues = values
        changed.record(change, literalSQL: literalSQL, mayBeTemporary: mayBeTemporary)
        return changed == values ? self : ParsingSettings(changed)
    }

    /// Returns the variable that may give `sql` another meaning than it had under the `earlier` settings, or nil if
    /// there is none.
    package func difference(
        from earlier: ParsingSettings,
        for sql: [UInt8],
        login: LoginOptions,
        defaultSQLMode: String
    ) -> String? {
        values.difference(from: earlier.values, for: sql, login: login, defaultSQLMode: defaultSQLMode)
    }
}

private struct ParsingValues: Sendable, Equatable {
    /// For each `sql_mode` flag, the lowercase fragments without which a text is parsed alike under either value. Any
    /// flag that is not listed may affect every text.
    private static let fragmentsByFlag: [Substring: [String]] = [
        "ANSI_QUOTES": ["\""], "NO_BACKSLASH_ESCAPES": ["\\", "like"], "PIPES_AS_CONCAT": ["||"], "IGNORE_SPACE": ["("],
        "HIGH_NOT_PRECEDENCE": ["not"], "REAL_AS_FLOAT": ["real"], "TIME_ROUND_FRACTIONAL": quotes,
    ]
    /// These flags apply when a statement executes, or only stand for others.
    private static let flagsIgnoredByParser: Set<Substring> = [
        "ALLOW_INVALID_DATES", "ANSI", "ERROR_FOR_DIVISION_BY_ZERO", "MYSQL323", "MYSQL40", "NO_AUTO_CREATE_USER",
        "NO_AUTO_VALUE_ON_ZERO", "NO_DIR_IN_CREATE", "NO_ENGINE_SUBSTITUTION", "NO_FIELD_OPTIONS", "NO_KEY_OPTIONS",
        "NO_TABLE_OPTIONS", "NO_UNSIGNED_SUBTRACTION", "NO_ZERO_DATE", "NO_ZERO_IN_DATE", "ONLY_FULL_GROUP_BY",
        "PAD_CHAR_TO_FULL_LENGTH", "SIMULTANEOUS_ASSIGNMENT", "STRICT_ALL_TABLES", "STRICT_TRANS_TABLES", "TRADITIONAL",
    ]
    private static let quotes: [String] = ["'", "\""]

    private var sqlMode: String?
    private var clientCharset: String?
    private var connectionCharset: String?
    /// The statement that chose the connection's collation, or an empty text for the character set's default. The
    /// server does not report a collation.
    private var collationSQL: [UInt8]?
    private var unknownValueCount: UInt = 0

    mutating func record(_ change: SessionChange, literalSQL: [UInt8]?, mayBeTemporary: Bool) {
        if let mode = change.sqlMode { sqlMode = mayBeTemporary ? unknownValue() : mode }
        if let charset = change.variables["character_set_client"] {
            clientCharset = mayBeTemporary ? unknownValue() : charset
        }
        let ofCollation: String? = change.variables["collation_connection"].map { String($0.prefix { $0 != "_" }) }
        guard let charset = change.variables["character_set_connection"] ?? ofCollation else { return }
        connectionCharset = charset
        guard let literalSQL, !mayBeTemporary else { return collationSQL = Array(unknownValue().utf8) }
        collationSQL = Self.text(literalSQL, containsAny: ["collat"]) ? literalSQL : []
    }

    /// Returns a value that differs from every other one. As an `sql_mode`, it is an unlisted flag.
    private mutating func unknownValue() -> String {
        unknownValueCount += 1
        return "unknown \(unknownValueCount)"
    }

    func difference(from earlier: ParsingValues, for sql: [UInt8], login: LoginOptions, defaultSQLMode: String)
        -> String?
    {
        let initialMode: String = (login.sqlMode ?? defaultSQLMode) + (login.ignoresSpace ? ",IGNORE_SPACE" : "")
        let changedFlags: Set<Substring> = Set((sqlMode ?? initialMode).split(separator: ","))
            .symmetricDifference((earlier.sqlMode ?? initialMode).split(separator: ","))
        for flag in changedFlags.subtracting(Self.flagsIgnoredByParser) {
            if Self.fragmentsByFlag[flag].map({ Self.text(sql, containsAny: $0) }) ?? true { return "sql_mode" }
        }
        let initialCharset: String = login.charset ?? "utf8mb4"
        func hasChanged<Value: Equatable>(_ setting: KeyPath<Self, Value?>, initially initial: Value) -> Bool {
            let now: Value = self[keyPath: setting] ?? initial
            let before: Value = earlier[keyPath: setting] ?? initial
            return now != before
        }
        if hasChanged(\.clientCharset, initially: initialCharset), sql.contains(where: { $0 >= 0x80 }) {
            return "character_set_client"
        }
        let initialCollation: [UInt8] = Array((login.collation ?? "").utf8)
        let haveLiteralsChanged: Bool =
            hasChanged(\.connectionCharset, initially: initialCharset)
            || hasChanged(\.collationSQL, initially: initialCollation)
        return haveLiteralsChanged && Self.text(sql, containsAny: Self.quotes) ? "collation_connection" : nil
    }

    private static func text(_ sql: [UInt8], containsAny fragments: [String]) -> Bool {
        let lowercase: [UInt8] = sql.map { (0x41...0x5a).contains($0) ? $0 | 0x20 : $0 }
        return fragments.contains { lowercase.contains(text: $0) }
    }
}
