package import ClusterModel
package import MySQLProtocol

/// One request on a session's connection to the master.
package enum ForwardingStep {
    // These steps replay the session's state on a new or outdated connection.
    case greeting
    case login
    /// The session's ID, whether it is bound to the master, and its last insert ID.
    case identity
    indirect case options(LoginOptions, isDriver: Bool)
    case database([UInt8])
    case setting([UInt8], version: Int)
    case autocommitOff
    case consistency(ReadConsistency)

    /// The ID that the client gave to the next statement's transaction.
    case transactionID(TransactionID)
    /// The ID that the node gives to the open transaction before its COMMIT.
    case commitID(TransactionID)
    /// A deferred BEGIN that cannot travel with the statement.
    case begin
    /// Begins the snapshot that the slave had begun locally at this position.
    case beginSnapshot(Position)
    case statement(Statement)
    case closeCursor(UInt32)
    case reset
    /// The `.outcome` command. `isForClient` is false if the node asks for its own use, and the client then does not
    /// see the reply.
    case outcome(TransactionID, isForClient: Bool)
    /// Asks whether one of these identifiers leads to a non-transactional table.
    case checkNames(Set<String>)
    /// Asks whether the replayed transaction has got the locks that it had in this term back in time.
    case claim(MasterTerm)
    /// Acquires the session's named locks again, and claims them.
    case locks(CarriedLocks)
    /// Asks whether a former master's DDL is in the log.
    indirect case ddlOutcome(DDLMark)
    /// Asks for the binlog. It ends only with an error, or with the connection.
    indirect case dump(ReaderRequest)

    /// The reply to `checkNames` if none does. Any other success means that one may.
    package static let noLastingWritesReply: [ReplyField] = [.bareKey("none")]

    /// The number of steps that may be sent before the first of them is answered.
    package static let sentAheadCountMax: Int = 32
    /// The master reads requests of at most 4096 bytes before a login.
    private static let sentAheadBytesMax: Int = 2048

    /// Whether the step may be sent to a new session before the earlier steps are answered. Its effects end with that
    /// session.
    var maySendAhead: Bool {
        switch self {
        case .login, .identity, .options, .autocommitOff, .consistency: true
        case .database(let bytes), .setting(let bytes, _): bytes.count <= Self.sentAheadBytesMax
        case .greeting, .transactionID, .commitID, .beginSnapshot, .statement, .closeCursor, .reset, .outcome,
            .checkNames, .claim, .locks, .ddlOutcome, .dump, .begin:
            false
        }
    }

    /// Whether the master's reply to this step is passed on to the client.
    var isReplyRelayed: Bool {
        switch self {
        case .statement, .closeCursor: true
        case .outcome(_, let isForClient): isForClient
        case .greeting, .login, .identity, .options, .database, .setting, .autocommitOff, .consistency, .transactionID,
            .commitID, .beginSnapshot, .checkNames, .claim, .locks, .ddlOutcome, .dump, .reset, .begin:
            false
        }
    }

    /// Whether the step is the last of its exchange, and its reply is the outcome.
    var isQuestion: Bool {
        switch self {
        case .outcome, .checkNames, .claim, .locks, .ddlOutcome, .dump: true
        case .greeting, .login, .identity, .options, .database, .setting, .autocommitOff, .consistency, .transactionID,
            .commitID, .beginSnapshot, .statement, .closeCursor, .reset, .begin:
            false
        }
    }

    /// Whether the step is the client's request itself, or has no purpose without that request.
    var belongsToRequest: Bool {
        switch self {
        case .transactionID, .commitID, .beginSnapshot: true
        case .greeting, .login, .identity, .options, .database, .setting, .autocommitOff, .consistency, .statement,
            .closeCursor, .outcome, .checkNames, .claim, .locks, .ddlOutcome, .dump, .reset, .begin:
            isReplyRelayed
        }
    }
}

/// The part of a session's state that its connection to the master has received.
struct ReplayProgress {
    private var isGreeted = false
    private(set) var database: [UInt8]?
    var settingsVersion = 0
    private var options = LoginOptions()
    private var isDriver = false
    private var isLinearizable = false
    var isAutocommitOff = false

    func openingSteps(hasAccount: Bool) -> [ForwardingStep] {
        isGreeted ? [] : hasAccount ? [.greeting, .login] : [.greeting]
    }

    /// Appends the steps that the connection still needs, apart from the greeting and the login.
    func appendMissingSteps(
        to steps: inout [ForwardingStep],
        _ client: ForwardingMachine.ClientSettings,
        _ session: borrowing ForwardedState,
        _ consistency: ReadConsistency
    ) {
        if let step = missingOptions(client) { steps.append(step) }
        if client.database != database || session.settings.version > settingsVersion {
            steps += missingState(session.settings, in: client.database)
        }
        if session.isAutocommitOff, !isAutocommitOff { steps.append(.autocommitOff) }
        // Only `linearizable` needs to be sent, because a master always satisfies the other consistency levels.
        if (consistency == .linearizable) != isLinearizable { steps.append(.consistency(consistency)) }
    }

    func missingOptions(_ client: ForwardingMachine.ClientSettings) -> ForwardingStep? {
        client.options != options || client.isDriver != isDriver
            ? .options(client.options, isDriver: client.isDriver) : nil
    }

    /// A role may grant the database, so the session enters that under the role that it had at the time.
    private func missingState(_ settings: SessionSettings, in wanted: [UInt8]?) -> [ForwardingStep] {
        let assignments: [ForwardingStep] = settings.statements(after: settingsVersion).map {
            .setting($0.sql, version: $0.version)
        }
        guard let wanted, wanted != database else { return assignments }
        guard settings.hasRole(after: settingsVersion) else { return [.database(wanted)] + assignments }
        guard let entry = settings.entry(into: wanted) else { return assignments + [.database(wanted)] }
        let formerRole: [ForwardingStep] = entry.role.map { [.setting($0.sql, version: 0)] } ?? []
        return formerRole + [.database(wanted)] + assignments
    }

    /// Called when the master has lost the session's database connection. Only the login and the options remain there.
    mutating func databaseStateLost() {
        database = nil
        settingsVersion = 0
        isAutocommitOff = false
    }

    mutating func recordSuccess(_ step: ForwardingStep) {
        switch step {
        case .greeting: isGreeted = true
        case .options(let options, let isDriver):
            self.options = options
            self.isDriver = isDriver
        case .autocommitOff: isAutocommitOff = true
        case .database(let name): database = name
        case .setting(_, let version): settingsVersion = max(settingsVersion, version)
        case .consistency(let level): isLinearizable = level == .linearizable
        case .reset:
            settingsVersion = 0
            isLinearizable = false
            isAutocommitOff = false
        case .login, .identity, .transactionID, .commitID, .beginSnapshot, .statement, .closeCursor, .outcome,
            .checkNames, .claim, .locks, .ddlOutcome, .dump, .begin:
            break
        }
    }
}
