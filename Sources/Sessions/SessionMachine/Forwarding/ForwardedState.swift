package import ClusterModel
package import MySQLProtocol
package import StatementGate

/// The state that a slave's session has on the master, and the settings that any new connection of the session must
/// replay.
package struct ForwardedState {

    var settings = SessionSettings()
    /// Whether the session has autocommit off, which can be replayed between transactions.
    var isAutocommitOff = false
    /// Whether a gateway has answered the client's BEGIN, which no master has run yet. The pins have the transaction,
    /// and any connection can begin it.
    package internal(set) var isBeginDeferred: Bool = false
    var grant: ShortcutGrant?
    /// Whether a master has refused the session's last login. Further attempts would count as guessed passwords.
    package internal(set) var isLoginRefused: Bool = false
    package internal(set) var lastWritePosition = Position.start
    /// The kinds of state that the session has on the master, as reported with the master's last reply.
    package internal(set) var pins: PinReasons = []
    /// The lexical mode that the master reported with its last reply.
    var lexicalMode: LexicalMode?
    var preparedStatements = PreparedStatements()
    /// Whether the session has set a variable or a database on the master only.
    var hasMasterOnlySettings = false
    /// The master's report on the open transaction.
    var transactionWrites: TransactionWrites = []
    /// The number of times that the session has lost its connection on the master, or the diagnostics in it.
    var diagnosticsLossCount: Int = 0
    /// Whether state was lost with the connection and no reply has reported that yet.
    var isLossUnreported = false

    /// The name of the session's named lock, if it can have no other and has acquired this one only once.
    var soleLockName: [UInt8]?

    /// Whether reads must go to the master too, because only the master has the session's state.
    var isPinnedToMaster: Bool { isLossUnreported || isAutocommitOff || !masterOnlyPins.isEmpty }
    /// The state that exists on the master only. `.lastValues` is left out, because it affects only the statements that
    /// read those values.
    var masterOnlyPins: PinReasons {
        pins.subtracting([.variables, .lastValues]).union(hasMasterOnlySettings ? .variables : [])
    }
    /// Whether closing the connection would lose state that cannot be replayed.
    var hasUnreplayableState: Bool {
        let held: PinReasons = masterOnlyPins.subtracting(deferredPins)
        return !held.isEmpty && !(isAutocommitOff && held == .autocommitOff)
    }

    var deferredPins: PinReasons { isBeginDeferred ? .transaction : [] }
    /// Whether the master may have an insert ID, a sequence value or a GTID of this session.
    var mayHaveLastValues: Bool { lastWritePosition > .start || pins.contains(.lastValues) }

    /// Notes a statement about named locks before it is sent. Returns whether it releases the session's only lock.
    ///
    /// - Parameter call: nil if the statement is not a plain call.
    mutating func willUseLocks(_ call: PlainLockCall?) -> Bool {
        let held: [UInt8]? = soleLockName.take()
        if case .acquire(let name, _)? = call, !pins.contains(.advisoryLocks) { soleLockName = name }
        guard held != nil, call == .release(name: held) else { return false }
        // The master's next report corrects this if the statement fails.
        pins.remove(.advisoryLocks)
        return true
    }

    mutating func connectionClosed() {
        soleLockName = nil
        grant = nil
        pins = deferredPins
        lexicalMode = nil
        preparedStatements = PreparedStatements()
        hasMasterOnlySettings = false
        transactionWrites = []
        diagnosticsLossCount += 1
    }
}

/// The state that the master reports at the end of each reply.
package struct MasterSessionReport: Equatable {
    package struct Details: Equatable {
        /// Whether the session has variables whose values cannot be copied.
        package var hasUncopiedVariables: Bool
        package var lastInsertID: UInt64
        /// The settings that the request made.
        package var settings: [SessionSetting]

        package var values: PinnedValues
        package var writes: TransactionWrites?
        package var partialEffects: PartialEffects?
        /// Whether the session may have drawn from a sequence, even through a view.
        package var mayHaveSequenceValues: Bool = false
        /// Whether the BEGIN that came with the statement has failed, so that the statement has not run.
        package var hasRefusedBegin: Bool = false
        package var grant: ShortcutGrant?

        package init(
            hasUncopiedVariables: Bool,
            lastInsertID: UInt64,
            settings: [SessionSetting],
            values: PinnedValues = PinnedValues()
        ) {
            self.hasUncopiedVariables = hasUncopiedVariables
            self.lastInsertID = lastInsertID
            self.settings = settings
            self.values = values
        }
    }

    /// The state after a request has failed. The slave cannot tell from the text how much of it has run.
    package struct PartialEffects: Equatable {
        package let database: [UInt8]?
        package let lastWrite: Position

        package init(database: [UInt8]?, lastWrite: Position) {
            self.database = database
            self.lastWrite = lastWrite
        }
    }

    package var pins: PinReasons
    package var lexicalMode: LexicalMode
    package var details: Details?

    package init(pins: PinReasons, lexicalMode: LexicalMode, details: Details? = nil) {
        self.pins = pins
        self.lexicalMode = lexicalMode
        self.details = details
    }
}
