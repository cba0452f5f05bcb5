package import ClusterModel
package import StatementGate

/// The values that would differ if a statement ran again.
package struct PinnedValues: Equatable, Sendable {
    /// The server's generator works modulo this number, and is uniform only if its two seeds cover that whole range.
    private static let randomModulus: UInt64 = 0x3fff_ffff

    package static let lockWaitVariable: String = "innodb_lock_wait_timeout"

    /// The master's time at the statement's start, or 0 if it is unknown.
    package var unixTimeMicroseconds: UInt64
    /// The seed of RAND(), or 0 if the node chose none.
    package var randomSeed: UInt64
    /// The insert ID of the first run, or 0. The master pins it only if it can show that no other row has had it.
    package var insertID: UInt64
    /// The term in which the statement has last received that ID.
    package var term: MasterTerm?

    package init(unixTimeMicroseconds: UInt64 = 0, randomSeed: UInt64 = 0, insertID: UInt64 = 0) {
        self.unixTimeMicroseconds = unixTimeMicroseconds
        self.randomSeed = randomSeed
        self.insertID = insertID
    }

    /// Returns the statements to run before and after the client's statement, or nil if no value is pinned.
    ///
    /// - Parameter lockWait: the session's timeout for row locks, if the statement must not wait for one.
    package func statements(restoringLockWait lockWait: String? = nil) -> (pin: String, unpin: String)? {
        var pins: [String] = []
        var defaults: [String] = []
        if let lockWait {
            pins.append("\(Self.lockWaitVariable)=0")
            defaults.append("\(Self.lockWaitVariable)=\(lockWait)")
        }
        if unixTimeMicroseconds != 0 {
            let fraction = String(unixTimeMicroseconds % 1_000_000 + 1_000_000).dropFirst()
            // The server converts the value to a double and truncates it. The extra digit keeps it from losing a
            // microsecond.
            pins.append("timestamp=\(unixTimeMicroseconds / 1_000_000).\(fraction)4")
            defaults.append("timestamp=DEFAULT")
        }
        if randomSeed != 0 {
            pins.append(
                """
                rand_seed1=\(randomSeed % Self.randomModulus), \
                rand_seed2=\(randomSeed / Self.randomModulus % Self.randomModulus)
                """
            )
        }
        if insertID != 0 {
            pins.append("insert_id=\(insertID)")
            // A statement that gives its own ID leaves the value for the next one.
            defaults.append("insert_id=0")
        }
        return defaults.isEmpty
            ? nil : ("SET SESSION " + pins.joined(separator: ", "), "SET SESSION " + defaults.joined(separator: ", "))
    }
}

/// The node's own instructions for one statement, most of which let it survive a change of master.
package struct RunOptions: Equatable, Sendable {
    /// Set if the statement is a replay of one that has been answered.
    package var pinnedValues: PinnedValues?
    /// Whether a former master may have run the statement without reporting what it wrote, so that it must not reach a
    /// lasting write.
    package var isRepetition: Bool
    /// The ID to store with an autocommit write, by which its slave can find out whether it committed.
    package var outcomeID: TransactionID?
    /// The ID to store with a COMMIT. A master that cannot do both in one step refuses the COMMIT with
    /// `ProtocolErrorCode.idGone`.
    package var commitID: TransactionID?
    /// Whether the session last read on its slave, which can show a commit a moment before the master's database does.
    package var followsSlaveRead = false
    /// The counts that the session's earlier statements left on another node, so that no routine may read them.
    package var missingCounts: EarlierCounts = []

    package var isEmpty: Bool {
        pinnedValues == nil && !isRepetition && outcomeID == nil && commitID == nil && !followsSlaveRead
            && missingCounts.isEmpty
    }

    package init(pinnedValues: PinnedValues? = nil, isRepetition: Bool = false, outcomeID: TransactionID? = nil) {
        self.pinnedValues = pinnedValues
        self.isRepetition = isRepetition
        self.outcomeID = outcomeID
    }
}
