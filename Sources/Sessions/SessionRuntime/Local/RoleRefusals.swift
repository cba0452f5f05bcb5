import ClusterModel
import EventLoop
import MariaDBConnector
import NodeConfig
import NodeCore
import StatementGate
import TextProtocol

/// What the server itself says against a statement because of its role.
extension DatabaseError {
    /// The server takes no writes: it is a slave's, or was when the connection was set up. `isClients`: a transaction may be READ ONLY since the client
    /// said so.
    func refusesWrites(isClients: Bool) -> Bool {
        switch number {
        // ER_OPTION_PREVENTS_STATEMENT, which tells of other options, too; ER_READ_ONLY_MODE
        case 1290: text.contains("--read-only")
        case 1836: true
        // ER_CANT_EXECUTE_IN_READ_ONLY_TRANSACTION
        case 1792: !isClients
        default: false
        }
    }
}

extension LocalSession {
    /// Nothing of it was done.
    func refusedForRole(_ stream: ReplyStream, _ connection: MariaDBConnection, _ statement: LocalStatement) {
        // Of several statements, or a procedure's, some may have been done.
        let isOne = statement.what.statementCount == 1 && !statement.what.facts.contains(.callsRoutine) && stream.gtid == nil
        let mayMove = isOne && !inTransaction && !stream.hasWritten
        note(statement.what, connection)
        settle(connection)
        if mayMove, statement.again?() ?? false { return }
        let error = ReplyError.refusedForRole(service)
        refusal = error.code
        stream.fail(error)
        statement.done(false)
    }
}

extension ReplyError {
    /// In the node's words, not in the server's, which speak of options that a client can't know of.
    fileprivate static func refusedForRole(_ service: ClientService) -> ReplyError {
        service.role == .master
            ? ReplyError(.notReady, "the master is being changed, and nothing of this was done; try again shortly")
            : ReplyError(
                .notMaster,
                "this changes data, by a function that it calls perhaps, which a slave does not; nothing of it was done: send it to the master at \(service.masterWords)"
            )
    }
}

extension ClientService {
    /// - Parameter account: whose statements they are; nil: those of the account that clients share.
    func gateOptions(of account: DatabaseAccount?, in database: [UInt8]?) -> GateOptions {
        var options = GateOptions(
            multiStatements: settings.session.multiStatements, files: settings.session.files && role == .master,
            sharesAccount: account == nil, values: defaults.values)
        options.isInSystemDatabase = database == SystemTables.database
        return options
    }
}
