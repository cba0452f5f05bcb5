package import ClusterModel

/// The errors that a session's state machines give to its client.
extension ReplyError {
    package static let shuttingDown = ReplyError(.shuttingDown, "this node is stopping; connect to another one")
    /// ER_QUERY_INTERRUPTED
    package static let interrupted = ReplyError(
        number: 1317,
        state: "70100",
        message: Array("Query execution was interrupted".utf8)
    )

    /// ER_STMT_HAS_NO_OPEN_CURSOR
    static func noCursor(_ statement: UInt32) -> ReplyError {
        ReplyError(
            number: 1421,
            state: "HY000",
            message: Array("The statement (\(statement)) has no open cursor.".utf8)
        )
    }

    static let switchoverInProgress = ReplyError(.notReady, "the master is being changed; try again shortly")
    static let noLongerMaster = ReplyError(.notMaster, "this node is no longer master; this was not run")
    /// The `notMaster` code makes the forwarding slave reconnect and replay the session's settings, as after a change
    /// of master.
    static let settingsMustBeReplayed = ReplyError(
        .notMaster,
        "the database has ended this session's idle connection; this was not run"
    )

    static func masterUnreachable(_ reason: String, servesReads: Bool) -> ReplyError {
        ReplyError(
            .masterUnreachable,
            """
            the master can't be reached (\(reason)), so this was not run\(servesReads ? "; reads still work here" : "")
            """
        )
    }

    static let masterStateLost = ReplyError(
        .connectionLost,
        """
        the connection to the master broke and the session's transaction and settings there are gone; this was not \
        run, begin again
        """
    )
    package static let localStateLost = ReplyError(
        .connectionLost,
        """
        the master changed, and the session's transaction and settings on this node are gone with its database \
        connection; this was not run, begin again
        """
    )
    static let masterConnectionLost = ReplyError(
        .connectionLost,
        """
        the connection to the master broke and the session's state there is gone: whether this took effect is not \
        known; check before you send it again
        """
    )
    static let commitRolledBack: ReplyError = {
        var error = ReplyError(
            .connectionLost,
            "the master was lost before this was committed: the transaction is rolled back, begin it again"
        )
        error.isRolledBack = true
        return error
    }()

    static let partlyRolledBack: ReplyError = ReplyError(
        .connectionLost,
        """
        the connection to the master or its database was lost: the transaction is rolled back, but any change that it \
        made to a non-transactional table may stay; check before you begin it again
        """
    )

    static let committedWithoutResult = ReplyError(
        .connectionLost,
        "the master was lost after it committed this statement, but its result is not known; do not send it again"
    )

    static let replayFailed: ReplyError = {
        var error = ReplyError(
            .connectionLost,
            "the master was lost, and the transaction could not be replayed: it is rolled back, begin it again"
        )
        error.isRolledBack = true
        return error
    }()

    package static func transactionGone(_ id: TransactionID) -> ReplyError {
        ReplyError(
            .idGone,
            """
            the transaction with the id \(id) is rolled back or was never begun, so nothing more of it is run: send \
            ROLLBACK, then begin it again
            """
        )
    }

    static let nodeOwnedDatabase = ReplyError(
        .nodeOwned,
        "the database ddbnode belongs to the nodes; USE another one, then send this again"
    )
    static let tooManySettings = ReplyError(
        .badRequest,
        "this session has too many settings for a slave; use .reset, or connect to the master"
    )
    static let userVariableInReadOnlyTransaction = ReplyError(
        .variableRefused,
        "a slave's session has its user variables on the master, so a READ ONLY transaction here can't assign one; "
            + "assign it before the transaction, which then runs on the master"
    )
    static let namedLockInReadOnlyTransaction: ReplyError = ReplyError(
        .notMaster,
        """
        named locks are on the master, and this READ ONLY transaction is on a slave; call the lock's function in a \
        statement of its own, without FROM
        """
    )
    static let uncopyableSettingInReadOnlyTransaction = ReplyError(
        .variableRefused,
        """
        this variable cannot be copied to the master, so a READ ONLY transaction on a slave can't set it; set it \
        before the transaction
        """
    )
    /// ER_LOCK_DEADLOCK, which makes applications retry.
    static let snapshotOnSlave = ReplyError(
        number: 1213,
        state: "40001",
        message: Array(
            """
            this snapshot was taken on a slave, so the transaction can't write and is rolled back; begin it again, \
            or use START TRANSACTION READ WRITE, WITH CONSISTENT SNAPSHOT
            """.utf8
        )
    )
    static let diagnosticsLost: ReplyError = ReplyError(
        .diagnosticsGone,
        """
        the counts or warnings that this statement reads were in another database connection, and are gone; this was \
        not run
        """
    )
    static let diagnosticsOnSlave = ReplyError(
        .diagnosticsGone,
        """
        the last statement's counts and warnings are on this slave, the session's user variables on the master; read \
        them without assigning
        """
    )

    /// Whether the same request would fail in the same way later.
    var isPermanent: Bool {
        guard case .node(let code) = code else { return true }
        return switch code {
        case .lineTooLong, .badRequest, .unknownCommand, .dropRefused, .databaseRefused, .adminRefused, .nodeOwned,
            .filesRefused, .multiRefused, .unknownStatement, .dynamicRefused, .notRepeatable, .variableRefused,
            .diagnosticsGone, .notMaster, .unknownNode, .idCommitted:
            true
        case .removed, .memoryLimit, .tooManyConnections, .idleTimeout, .auth, .authRequired, .waitTimeout, .staleRead,
            .notReady, .noQuorum, .idOpen, .idGone, .masterUnreachable, .databaseDown, .poolExhausted, .connectionLost,
            .verifyRunning, .verifyFailed, .shuttingDown:
            false
        }
    }
}

extension ReplyError {
    package static let gatewayHasNoDatabase: ReplyError = ReplyError(
        .adminRefused,
        "a gateway has no database; connect to a node"
    )
}
