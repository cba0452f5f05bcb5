/// What the node must know of the text that an `EXECUTE` runs.
package struct DynamicStatement: Sendable, Equatable {
    /// A session keeps one of these for each of its prepared statements.
    private static let identifiersMax: Int = 500

    package let identifiers: Set<String>
    /// The `[QUERY | CONNECTION] number` of a KILL.
    package let killTarget: [UInt8]?

    /// Returns nil if the text has too many names.
    init?(_ sql: [UInt8], _ kind: Classification, mode: LexicalMode) {
        guard let found = SessionFunctions.identifiers(in: sql, mode: mode), found.count <= Self.identifiersMax else { return nil }
        identifiers = found
        killTarget = kind.killTargetRange.flatMap { $0.isEmpty ? nil : Array(sql[$0]) }
    }
}
