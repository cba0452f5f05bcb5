package import Authentication
package import ClusterModel
package import MySQLProtocol
package import PeerProtocol
package import SessionMachine
package import TextProtocol

/// One request of a client of any protocol. Requests are answered in order, and each gets exactly one reply.
package enum ClientRequest: Equatable, Sendable {
    case statement([UInt8], StatementForm)
    case command(Command)
    /// Sets the options of the session's database connections. `isDriver` is true for a client of MariaDB's protocol.
    case begin(LoginOptions, isDriver: Bool)
    /// The client changes its user, in the way that its protocol defines.
    case logInAgain
    /// A slave logs in on behalf of its client.
    case logIn(ForwardedLogin)
    /// A gateway relays its client's login. Reading must go on behind it, because the client may have to answer
    /// challenges.
    indirect case relayedLogin(RelayedLogin)
    /// A slave gives the open transaction an ID before its COMMIT.
    case commitID(TransactionID)
    /// A slave describes the client's session. It sends this only to a master whose greeting has `identity`.
    case identity(ForwardedIdentity)
    /// A slave gives the options of its next statement, under the same condition. This has no reply.
    case runOptions(RunOptions)
    /// A slave names the session's current database in UTF-8. The next statement enters it.
    case database([UInt8])
    /// A slave asks whether one of these identifiers leads to a non-transactional table.
    case checkNames(Set<String>)
    case claim(MasterTerm)
    case locks(CarriedLocks)
    case ddlOutcome(DDLMark)
    /// The binlog is the reply, and no request follows. A forwarded request has the variables of the client's session.
    indirect case dump(ReaderRequest)
    /// These concern the next statement, and have no reply.
    case traceDDL, deferredBegin
    /// Discards the session's state, except for its current database.
    case resetConnection(hasReply: Bool)
    /// A driver asks whether it can still use its connection.
    case validate
    case closeCursor(UInt32)
    /// An invalid request. It gets this error, and the connection stays open.
    case malformed(ReplyError)
    /// An error after which the start of the next request is unknown, so the connection is closed.
    case fatal(ReplyError)

    package static func sql(_ sql: [UInt8]) -> ClientRequest { .statement(sql, .text) }

    var isLogin: Bool {
        switch self {
        case .command(.auth), .logIn, .logInAgain: true
        case .statement, .command, .begin, .relayedLogin, .identity, .runOptions, .commitID, .closeCursor, .malformed,
            .fatal, .database, .checkNames, .claim, .locks, .ddlOutcome, .traceDDL, .resetConnection, .validate, .dump,
            .deferredBegin:
            false
        }
    }

    /// The size of the request's SQL and parameter values.
    var byteCount: Int {
        guard case .statement(let sql, let form) = self else { return 0 }
        guard case .execution(let values) = form else { return sql.count }
        return sql.count + values.byteCount
    }
}

extension ClientRequest {
    private static let invalidRequest: ReplyError = ReplyError(
        .badRequest,
        "this request is not valid in this version's forwarding protocol; the connection is closed"
    )

    /// Returns nil for a request that has no reply and is not queued.
    ///
    /// - Parameter forwarded: nil for a malformed request.
    init?(_ forwarded: ForwardedRequest?) {
        switch forwarded {
        case .statement(let sql, let form)?: self = .statement(sql, form)
        case .loginOptions(let options, let isDriver)?: self = .begin(options, isDriver: isDriver)
        case .login(let bytes)?:
            self = bytes.withUnsafeBytes(Self.login).map { .logIn($0) } ?? .fatal(Self.invalidRequest)
        case .relayedLogin(let login)?: self = .relayedLogin(login)
        case .identity(let identity)?: self = .identity(identity)
        case .runOptions(let options)?: self = .runOptions(options)
        case .database(let name)?: self = .database(name)
        case .checkNames(let names)?: self = .checkNames(names)
        case .claim(let term)?: self = .claim(term)
        case .locks(let locks)?: self = .locks(locks)
        case .ddlOutcome(let mark)?: self = .ddlOutcome(mark)
        case .dump(let request)?: self = .dump(request)
        case .traceDDL?: self = .traceDDL
        case .commitID(let id)?: self = .commitID(id)
        case .reset?: self = .resetConnection(hasReply: true)
        case .deferredReset?: self = .resetConnection(hasReply: false)
        case .deferredBegin?: self = .deferredBegin
        case .closeCursor(let statement)?: self = .closeCursor(statement)
        case .transactionID(let id)?: self = .command(.id(id))
        case .consistency(let level)?: self = .command(.consistency(level))
        case .outcome(let id)?: self = .command(.outcome(id))
        case .filePart?, .interruption?, .authResponse?, .keepAlive?, .kill?, .moreStatements?, .permitDDL?: return nil
        case nil, .endSession?, .beginSession?: self = .fatal(Self.invalidRequest)
        }
    }

    private static func login(_ bytes: UnsafeRawBufferPointer) -> ForwardedLogin? {
        var reader: PayloadReader = PayloadReader(bytes)
        return try? ForwardedLogin(&reader)
    }
}
