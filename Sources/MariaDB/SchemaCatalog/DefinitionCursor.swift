/// A point in one database's record of changed definitions.
package struct DefinitionCursor: Hashable, Codable, Sendable, CustomStringConvertible {
    /// A random number for each start of the database.
    package let run: UInt32
    package let number: Int

    package init(run: UInt32, number: Int) {
        self.run = run
        self.number = number
    }

    package var description: String { "\(run).\(number)" }
}
