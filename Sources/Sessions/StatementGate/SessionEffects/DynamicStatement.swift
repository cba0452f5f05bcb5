/// Describes the text that an `EXECUTE` runs.
package struct DynamicStatement: Sendable, Equatable {
    /// A session keeps one of these for each of its prepared statements.
    private static let identifiersMax: Int = 500

    package let identifiers: Set<String>

    /// Returns nil if the names are unknown, or too many.
    init?(identifiers: Set<String>?) {
        guard let identifiers, identifiers.count <= Self.identifiersMax else { return nil }
        self.identifiers = identifiers
    }
}
