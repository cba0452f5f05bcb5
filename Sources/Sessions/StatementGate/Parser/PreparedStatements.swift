/// A session's prepared statements, stored so that EXECUTE can be classified. As in MariaDB, names are compared
/// ignoring ASCII case.
package struct PreparedStatements: Sendable, Equatable {
    /// The maximum number of stored names. An EXECUTE of a name beyond this limit is classified as unknown dynamic SQL
    /// (`opaque`).
    package static let countMax = 1024

    private var statements: [[UInt8]: Classification] = [:]

    package init() {}

    package var isEmpty: Bool { statements.isEmpty }

    /// Returns the classification of the named statement, or nil if the name is unknown.
    package func statement(named name: [UInt8]) -> Classification? {
        statements.isEmpty ? nil : statements[Self.key(name)]
    }

    /// Records a text's PREPARE and DEALLOCATE statements. Call this after the text has run without an error.
    package mutating func recordPreparations(_ classification: Classification) {
        for preparation in classification.preparations { apply(preparation) }
    }

    /// Forgets the names that a failed compound statement may or may not have prepared again. Their EXECUTE then counts
    /// as unknown dynamic SQL.
    package mutating func recordFailure(_ classification: Classification) {
        // A failed PREPARE has deallocated the name.
        for preparation in classification.preparations {
            statements[Self.key(preparation.name)]?.dynamicStatement = nil
        }
        guard classification.hasCompoundStatement else { return }
        for preparation in classification.preparations where preparation.statement != nil {
            statements[Self.key(preparation.name)] = nil
        }
    }

    /// The routine may have prepared another text under any name.
    package mutating func routineWasCalled() {
        for name in Array(statements.keys) { statements[name]?.dynamicStatement = nil }
    }

    mutating func apply(_ preparation: Classification.Preparation) {
        let key = Self.key(preparation.name)
        guard let statement = preparation.statement else {
            statements[key] = nil
            return
        }
        if statements[key] != nil || statements.count < Self.countMax { statements[key] = statement }
    }

    private static func key(_ name: [UInt8]) -> [UInt8] { name.map(lowercased) }
}
