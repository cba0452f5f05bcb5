package import ClusterModel
package import MySQLProtocol
package import SessionMachine
import StatementGate

/// One request of a forwarded session, from its slave to the master.
package enum ForwardedRequest: Equatable, Sendable {
    case statement([UInt8], StatementForm)
    case loginOptions(LoginOptions, isDriver: Bool)
    /// The client's credentials, as `ForwardedLogin` encodes them.
    case login([UInt8])
    /// The login of a gateway's client. The master may send challenges before its reply.
    indirect case relayedLogin(RelayedLogin)
    /// The client's response to a challenge. This has no reply.
    case authResponse([UInt8])
    case identity(ForwardedIdentity)
    /// The session's current database, in UTF-8.
    case database([UInt8])
    case consistency(ReadConsistency)
    /// The ID that the client has given to the next statement's transaction.
    case transactionID(TransactionID)
    /// The ID for the open transaction, whose COMMIT follows the reply.
    case commitID(TransactionID)
    case outcome(TransactionID)
    /// Asks whether one of these identifiers leads to a non-transactional table.
    case checkNames(Set<String>)
    case closeCursor(UInt32)
    /// The options of the next statement. This has no reply.
    case runOptions(RunOptions)
    /// A part of the file that the running statement reads. This has no reply.
    case filePart([UInt8])
    /// Kills the running statement. This has no reply.
    case interruption
    /// Ends the session as the end of its connection would. This has no reply, and only `beginSession` may follow.
    case endSession
    /// Begins another session on the connection. The reply is `ForwardedReply.sessionBegan`, or the end of the
    /// connection.
    case beginSession
    /// The client has sent a ping, so its session is not idle. This has no reply.
    case keepAlive
    /// The session was killed, so the end of the connection, which follows, also stops a running write. This has no
    /// reply.
    case kill
    /// Another statement of the client's request follows the next one, so the session keeps its database connection.
    /// This has no reply.
    case moreStatements
    /// The client has sent COM_RESET_CONNECTION. The session keeps its login, options and database.
    case reset
    /// The gateway has answered such a reset itself. This has no reply.
    case deferredReset
    /// The next statement runs only after a BEGIN, and otherwise gets its error. This has no reply.
    case deferredBegin
    /// Asks whether the replayed transaction has got the locks that it had in this term back within the grace period.
    case claim(MasterTerm)
    /// Acquires the session's named locks again, and claims them.
    case locks(CarriedLocks)
    /// The master answers the next statement with `announcedDDL`, and runs it only after `permitDDL`. Neither has a
    /// reply.
    case traceDDL, permitDDL
    case ddlOutcome(DDLMark)
    /// The master sends the packets of its binlog as `ForwardedReply.rowPiece`, and then an error or the end of the
    /// connection.
    indirect case dump(ReaderRequest)

    enum Kind: UInt8 {
        case preparation = 1, execution, fetch, closeCursor, fieldList, loginOptions, login, filePart, interruption,
            commitID, identity, runOptions
        case query, transactionID, consistency, outcome, relayedLogin, authResponse, database, checkNames, endSession,
            beginSession
        case keepAlive, kill, moreStatements, reset, claim, locks, traceDDL, permitDDL, ddlOutcome, dump
        case deferredReset, deferredBegin
    }

    /// Whether a frame that begins with this byte is a statement, which may be answered with an error instead of being
    /// read.
    package static func isStatement(kind: UInt8) -> Bool {
        [.query, .preparation, .execution].contains(Kind(rawValue: kind))
    }

    // MARK: Decoding

    /// Returns nil if the frame is malformed or of an unknown kind.
    package init?(_ frame: UnsafeRawBufferPointer) {
        var reader: PayloadReader = PayloadReader(frame)
        guard let kind = (try? reader.integer(UInt8.self)).flatMap(Kind.init),
            let request = try? Self.read(kind, &reader)
        else { return nil }
        self = request
    }

    private static func read(_ kind: Kind, _ reader: inout PayloadReader) throws(TruncatedPayloadError)
        -> ForwardedRequest?
    {
        switch kind {
        case .query: .statement([UInt8](reader.unreadBytes), .text)
        case .preparation: .statement([UInt8](reader.unreadBytes), .preparation)
        case .fieldList: .statement([UInt8](reader.unreadBytes), .fieldList)
        case .execution: try readExecution(&reader)
        case .fetch:
            .statement(
                [],
                .fetch(
                    StatementCursor(statement: try reader.integer(UInt32.self), rows: try reader.integer(UInt32.self))
                )
            )
        case .closeCursor: .closeCursor(try reader.integer(UInt32.self))
        case .loginOptions: try readLoginOptions(&reader)
        case .login: .login([UInt8](reader.unreadBytes))
        case .relayedLogin: try RelayedLogin(&reader).map { .relayedLogin($0) }
        case .authResponse: .authResponse([UInt8](reader.unreadBytes))
        case .identity: try ForwardedIdentity(&reader).map { .identity($0) }
        case .runOptions: try RunOptions(&reader).map { .runOptions($0) }
        case .filePart: .filePart([UInt8](reader.unreadBytes))
        case .interruption: .interruption
        case .endSession: .endSession
        case .beginSession: .beginSession
        case .keepAlive: .keepAlive
        case .kill: .kill
        case .moreStatements: .moreStatements
        case .reset: .reset
        case .deferredReset: .deferredReset
        case .deferredBegin: .deferredBegin
        case .locks: .locks(try CarriedLocks(&reader))
        case .traceDDL: .traceDDL
        case .permitDDL: .permitDDL
        case .ddlOutcome: .ddlOutcome(try DDLMark(&reader))
        case .dump: .dump(try ReaderRequest(&reader))
        case .claim: .claim(MasterTerm(rawValue: try reader.integer(UInt64.self)))
        case .database: .database([UInt8](reader.unreadBytes))
        case .checkNames:
            .checkNames(Set(reader.unreadBytes.split(separator: 0).map { String(decoding: $0, as: UTF8.self) }))
        case .commitID: TransactionID(reader.remainingText).map { .commitID($0) }
        case .transactionID: TransactionID(reader.remainingText).map { .transactionID($0) }
        case .outcome: TransactionID(reader.remainingText).map { .outcome($0) }
        case .consistency: ReadConsistency(rawValue: reader.remainingText).map { .consistency($0) }
        }
    }

    private static func readExecution(_ reader: inout PayloadReader) throws(TruncatedPayloadError) -> ForwardedRequest?
    {
        guard let kind = StatementValues.Kind(rawValue: try reader.integer(UInt8.self)) else { return nil }
        let cursor: UInt32 = try reader.integer(UInt32.self)
        let hasDatabase: Bool = try reader.integer(UInt8.self) != 0
        let database: [UInt8] = [UInt8](try reader.lengthEncodedString())
        let sql: [UInt8] = [UInt8](try reader.lengthEncodedString())
        let payload: [UInt8] = [UInt8](try reader.lengthEncodedString())
        var long: [StatementValues.LongData] = []
        while !reader.unreadBytes.isEmpty {
            long.append(
                StatementValues.LongData(
                    parameter: try reader.integer(UInt16.self),
                    bytes: [UInt8](try reader.lengthEncodedString())
                )
            )
        }
        let values: StatementValues = StatementValues(
            kind,
            payload: payload,
            long: long,
            database: hasDatabase ? database : nil,
            cursor: cursor == 0 ? nil : cursor
        )
        return .statement(sql, .execution(values))
    }

    static func readLoginOptions(_ reader: inout PayloadReader) throws(TruncatedPayloadError) -> ForwardedRequest? {
        let flags: UInt8 = try reader.integer(UInt8.self)
        let isDriver: Bool = try reader.integer(UInt8.self) != 0
        // The collation becomes a part of SQL that the gate does not see.
        guard reader.remainingText.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "_") }) else {
            return nil
        }
        var options: LoginOptions = LoginOptions(
            countsFoundRows: flags & 1 != 0,
            sendsFiles: flags & 2 != 0,
            collation: reader.unreadBytes.isEmpty ? nil : reader.remainingText
        )
        options.ignoresSpace = flags & 4 != 0
        options.isInteractive = flags & 8 != 0
        return .loginOptions(options, isDriver: isDriver)
    }

    // MARK: Encoding

    /// Appends the request as a slave sends it.
    package func encode(into output: inout [UInt8]) {
        var sequence: UInt8 = 0
        PacketWriter.frame(sequence: &sequence, into: &output) { encodeFrame(into: &$0) }
    }

    func encodeFrame(into frame: inout [UInt8]) {
        func begin(_ kind: Kind, text: String = "") {
            frame.append(kind.rawValue)
            if !text.isEmpty { frame += text.utf8 }
        }
        switch self {
        case .statement(let sql, let form): Self.encode(sql, form, into: &frame)
        case .loginOptions(let options, let isDriver):
            let flags: UInt8 =
                (options.countsFoundRows ? 1 : 0) | (options.allowsLocalInfile ? 2 : 0) | (options.ignoresSpace ? 4 : 0)
                | (options.isInteractive ? 8 : 0)
            frame += [Kind.loginOptions.rawValue, flags, isDriver ? 1 : 0] + (options.collation ?? "").utf8
        case .login(let bytes): frame += [Kind.login.rawValue] + bytes
        case .relayedLogin(let login):
            begin(.relayedLogin)
            login.encode(into: &frame)
        case .authResponse(let bytes): frame += [Kind.authResponse.rawValue] + bytes
        case .identity(let identity): frame += [Kind.identity.rawValue] + identity.encodedBytes
        case .database(let name): frame += [Kind.database.rawValue] + name
        case .consistency(let level): begin(.consistency, text: level.rawValue)
        case .transactionID(let id): begin(.transactionID, text: id.description)
        case .commitID(let id): begin(.commitID, text: id.description)
        case .outcome(let id): begin(.outcome, text: id.description)
        case .checkNames(let names): begin(.checkNames, text: names.sorted().joined(separator: "\0"))
        case .closeCursor(let statement):
            begin(.closeCursor)
            frame.append(littleEndian: statement)
        case .runOptions(let options):
            begin(.runOptions)
            options.encode(into: &frame)
        case .filePart(let bytes):
            begin(.filePart)
            frame += bytes
        case .interruption: begin(.interruption)
        case .endSession: begin(.endSession)
        case .beginSession: begin(.beginSession)
        case .keepAlive: begin(.keepAlive)
        case .kill: begin(.kill)
        case .moreStatements: begin(.moreStatements)
        case .reset: begin(.reset)
        case .deferredReset: begin(.deferredReset)
        case .deferredBegin: begin(.deferredBegin)
        case .locks(let locks):
            begin(.locks)
            frame += locks.forwardingBytes
        case .traceDDL: begin(.traceDDL)
        case .permitDDL: begin(.permitDDL)
        case .ddlOutcome(let mark):
            begin(.ddlOutcome)
            frame += mark.forwardingBytes
        case .dump(let request):
            begin(.dump)
            request.encode(into: &frame)
        case .claim(let term):
            begin(.claim)
            frame.append(littleEndian: term.rawValue)
        }
    }

    private static func encode(_ sql: [UInt8], _ form: StatementForm, into frame: inout [UInt8]) {
        func appendText(as kind: Kind) {
            frame.append(kind.rawValue)
            sql.withUnsafeBytes { frame.append(bytes: $0) }
        }
        switch form {
        case .text: appendText(as: .query)
        case .preparation: appendText(as: .preparation)
        case .fieldList: appendText(as: .fieldList)
        case .execution(let values):
            frame.append(Kind.execution.rawValue)
            frame.append(values.kind.rawValue)
            frame.append(littleEndian: values.cursorStatementID ?? 0)
            frame.append(values.database == nil ? 0 : 1)
            frame.append(lengthEncoded: values.database ?? [])
            frame.append(lengthEncoded: sql)
            frame.append(lengthEncoded: values.payload)
            for long in values.longData {
                frame.append(littleEndian: long.parameter)
                frame.append(lengthEncoded: long.bytes)
            }
        case .fetch(let cursor):
            frame.append(Kind.fetch.rawValue)
            frame.append(littleEndian: cursor.statementID)
            frame.append(littleEndian: cursor.rowsToFetch)
        }
    }
}

extension PayloadReader {
    fileprivate var remainingText: String { String(decoding: unreadBytes, as: UTF8.self) }
}

extension RunOptions {
    private enum Flag {
        static let isPinned: UInt8 = 1, isRepetition: UInt8 = 2, followsSlaveRead: UInt8 = 4, hasCommitID: UInt8 = 64,
            hasTerm: UInt8 = 128
        static let missingCountsShift: UInt8 = 3
    }

    /// Returns nil if the ID is not one that a node has made.
    fileprivate init?(_ reader: inout PayloadReader) throws(TruncatedPayloadError) {
        let flags: UInt8 = try reader.integer(UInt8.self)
        var values: PinnedValues = PinnedValues(
            unixTimeMicroseconds: try reader.integer(UInt64.self),
            randomSeed: try reader.integer(UInt64.self),
            insertID: try reader.integer(UInt64.self)
        )
        if flags & Flag.hasTerm != 0 { values.term = MasterTerm(rawValue: try reader.integer(UInt64.self)) }
        let id: TransactionID? = TransactionID(reader.remainingText)
        guard id?.isAutomatic ?? reader.unreadBytes.isEmpty else { return nil }
        self.init(pinnedValues: flags & Flag.isPinned != 0 ? values : nil, isRepetition: flags & Flag.isRepetition != 0)
        if flags & Flag.hasCommitID != 0 { commitID = id } else { outcomeID = id }
        followsSlaveRead = flags & Flag.followsSlaveRead != 0
        missingCounts = EarlierCounts(rawValue: flags >> Flag.missingCountsShift).intersection(.all)
    }

    fileprivate func encode(into frame: inout [UInt8]) {
        var flags: UInt8 = missingCounts.rawValue << Flag.missingCountsShift
        if pinnedValues != nil { flags |= Flag.isPinned }
        if isRepetition { flags |= Flag.isRepetition }
        if followsSlaveRead { flags |= Flag.followsSlaveRead }
        if commitID != nil { flags |= Flag.hasCommitID }
        if pinnedValues?.term != nil { flags |= Flag.hasTerm }
        frame.append(flags)
        let values: PinnedValues = pinnedValues ?? PinnedValues()
        frame.append(littleEndian: values.unixTimeMicroseconds)
        frame.append(littleEndian: values.randomSeed)
        frame.append(littleEndian: values.insertID)
        if let term = values.term { frame.append(littleEndian: term.rawValue) }
        if let id = commitID ?? outcomeID { frame += id.description.utf8 }
    }
}
