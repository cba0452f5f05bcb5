import ClusterModel

/// The kinds of state that a session keeps in a database connection. Only settings can be given to another connection
/// as they are.
///
/// The raw values are part of the forwarding protocol.
@usableFromInline package struct PinReasons: OptionSet, Hashable, Sendable {
    @usableFromInline package let rawValue: UInt16
    @inlinable package init(rawValue: UInt16) { self.rawValue = rawValue }

    package static let transaction = PinReasons(rawValue: 1)
    package static let autocommitOff = PinReasons(rawValue: 2)
    /// Variables and the character set, changed with SET.
    package static let variables = PinReasons(rawValue: 4)
    /// User variables that a query has assigned, or any state that a routine, a trigger or a view may have left.
    package static let assignedVariables = PinReasons(rawValue: 8)
    package static let temporaryTables = PinReasons(rawValue: 16)
    /// Statements prepared with PREPARE.
    package static let preparedStatements = PinReasons(rawValue: 32)
    package static let tableLocks = PinReasons(rawValue: 64)
    package static let advisoryLocks = PinReasons(rawValue: 128)
    package static let openHandlers = PinReasons(rawValue: 256)
    /// The values of `LASTVAL()`, and of `@@last_gtid` once the client has read it.
    package static let lastValues = PinReasons(rawValue: 512)
    package static let backupStage = PinReasons(rawValue: 1024)
    package static let backupLock = PinReasons(rawValue: 2048)
    package static let cursors = PinReasons(rawValue: 4096)
    /// The node cannot repeat the session's login on another connection.
    package static let unrepeatableLogin = PinReasons(rawValue: 8192)
    /// SET TRANSACTION has set the characteristics of a transaction that has not ended yet.
    package static let nextTransaction = PinReasons(rawValue: 32768)

    /// It stands for lost state of any kind that a client cannot restore by repeating its transaction. All 16 bits are
    /// taken, so it is an alias.
    static let unknownState: PinReasons = .variables

    private static let kinds: [(PinReasons, StateKind)] = [
        ([.variables, .assignedVariables], .variables), (.temporaryTables, .temporaryTables),
        (.preparedStatements, .preparedStatements), (.tableLocks, .tableLocks), (.advisoryLocks, .namedLocks),
        (.openHandlers, .handlers), ([.backupStage, .backupLock], .backupLocks), (.unrepeatableLogin, .login),
    ]

    /// The state among these that no client restores by repeating its transaction.
    var irreplaceableKinds: [StateKind] { Self.kinds.filter { !isDisjoint(with: $0.0) }.map(\.1) }

    /// With autocommit off, any statement begins a transaction.
    var mayHaveTransaction: Bool { !isDisjoint(with: [.transaction, .autocommitOff]) }
    /// `.assignedVariables` counts too, because it is set after a procedure call, and a procedure may create a
    /// temporary table.
    package var mayHaveTemporaryTables: Bool { !isDisjoint(with: [.temporaryTables, .assignedVariables]) }
}
