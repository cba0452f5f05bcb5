/// Describes the text that an `EXECUTE` runs.
package struct DynamicStatement: Sendable, Equatable {
    /// A session keeps one of these for each of its prepared statements.
    private static let identifiersMax: Int = 500

    package let identifiers: Set<String>

    /// Returns nil if the names are unknown, or too many.
    init?(_ sql: [UInt8], mode: LexicalMode) {
        guard let identifiers = SessionFunctions.identifiers(in: sql, mode: mode),
            identifiers.count <= Self.identifiersMax
        else { return nil }
        self.identifiers = identifiers
    }
}
