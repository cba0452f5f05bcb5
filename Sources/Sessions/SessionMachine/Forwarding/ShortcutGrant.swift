/// The requests that a master lets a gateway answer by itself, until the session's next report.
package struct ShortcutGrant: Equatable, Sendable {
    /// The state that neither a BEGIN nor a reset ends with an effect on others, and that no BEGIN's reply shows.
    private static let harmlessPins: PinReasons = [.variables, .lastValues, .unrepeatableLogin]

    /// Whether a plain BEGIN or a reset has nothing to end, and so needs no answer.
    package var allowsDeferral: Bool
    /// Sessions with the same number have the same privileges and inherited global values. It is nil if a PREPARE may
    /// depend on more than those, the session's settings and the schema.
    package var privileges: UInt64?
    package var version: DefinitionsVersion

    package init(allowsDeferral: Bool, privileges: UInt64?, version: DefinitionsVersion) {
        self.allowsDeferral = allowsDeferral
        self.privileges = privileges
        self.version = version
    }

    /// On the master: decides for a session in this state.
    ///
    /// - Parameter privileges: nil if the connection has a reason of its own against an earlier answer to a PREPARE.
    package init(_ state: borrowing LocalState, privileges: UInt64?, version: DefinitionsVersion) {
        let pins: PinReasons = state.pins
        let isKnown: Bool =
            !state.hasUnreplayableSettings && !state.mayHaveRoutineState && state.hasIntactTransactionID
            && !state.transactionFeatures.contains(.xa)
        let isShared: Bool =
            isKnown && pins.subtracting([.transaction, .autocommitOff]).isSubset(of: Self.harmlessPins)
        self.init(
            allowsDeferral: isKnown && pins.isSubset(of: Self.harmlessPins),
            privileges: isShared ? privileges : nil,
            version: version
        )
    }
}

/// It names a state of a master's schema and privileges.
package struct DefinitionsVersion: Equatable, Sendable {
    package let rawValue: UInt64

    package init(rawValue: UInt64) { self.rawValue = rawValue }

    /// - Parameter run: a random number that tells one node's process from another's.
    package init(run: UInt32, changeCount: UInt64) {
        // The value is exact as a number of JSON.
        rawValue = UInt64(run % (1 << 20)) << 32 | changeCount % (1 << 32)
    }

    /// News of one master can arrive out of order, on several connections.
    package func replaces(_ other: DefinitionsVersion) -> Bool {
        rawValue >> 32 != other.rawValue >> 32 || rawValue > other.rawValue
    }
}
