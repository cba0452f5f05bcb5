/// Describes the text that an `EXECUTE` runs.
package struct DynamicStatement: Sendable, Equatable {
    /// A session keeps one of these for each of its prepared statements.
    private static let identifiersMax: Int = 500

    package let identifiers: Set<String>
    /// The `[QUERY | CONNECTION] number` of a KILL.
    package let killTarget: [UInt8]?

    /// Returns nil if the names are unknown, or too many.
    init?(_ sql: [UInt8], identifiers: Set<String>?, killTargetRange: Range<Int>?) {
        guard let identifiers, identifiers.count <= Self.identifiersMax else { return nil }
        self.identifiers = identifiers
        killTarget = killTargetRange.flatMap { $0.isEmpty ? nil : Array(sql[$0]) }
    }
}
