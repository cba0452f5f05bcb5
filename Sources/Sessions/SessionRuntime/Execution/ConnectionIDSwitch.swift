import ClusterModel
import LocalDatabase
import MariaDBConnector
import SchemaCatalog
import SessionMachine
import StatementGate

/// Makes `CONNECTION_ID()` return the session's ID where the node cannot replace the function in the client's text.
///
/// The process list, `IS_USED_LOCK()` and `KILL` keep the server's own IDs, so a definition that compares with those
/// gets the connection's ID. The server finds temporary tables by the function's value, so that value is chosen before
/// the first one, and must then stay.
struct ConnectionIDSwitch {
    private static let conflict: ReplyError = ReplyError(
        .notRepeatable,
        """
        this session may have temporary tables, so its stored routines cannot both use CONNECTION_ID() as the \
        session's ID and compare it with the process list or a lock's holder; this was not run: run it in another \
        session
        """
    )

    let scope: SessionScope
    let connections: SessionConnection
    let lease: ConnectionLease

    /// Whether `prepare` has anything to do.
    static func isNeeded(for kind: Classification, reaching reach: SchemaTraits) -> Bool {
        !reach.isDisjoint(with: [.readsConnectionID, .createsTemporaryTable])
            || !kind.sessionFacts.isDisjoint(with: [.readsConnectionID, .temporaryTable, .executesPrepared])
            || kind.classes.contains(.opaque)
    }

    /// Whether the statement compares the function's value with the server's own IDs.
    private static func comparesID(_ kind: Classification, reaching reach: SchemaTraits) -> Bool {
        let comparesInText: Bool =
            !reach.contains(.readsConnectionID)
            && !kind.sessionFacts.isDisjoint(with: [.listsProcesses, .readsNamedLocks])
        return reach.contains(.comparesConnectionID) || comparesInText
    }

    /// Calls `done` with an error if the statement must not run.
    func prepare(for kind: Classification, reaching reach: SchemaTraits, done: @escaping (ReplyError?) -> Void) {
        let connection: MariaDBConnection = lease.connection
        let readsInText: Bool = kind.sessionFacts.contains(.readsConnectionID)
        let mayBeDynamic: Bool =
            kind.dynamicStatement != nil || kind.hasCompoundStatement || kind.sessionFacts.contains(.executesPrepared)
        // The text of dynamic SQL and of DDL keeps the function.
        let isKept: Bool = readsInText && (mayBeDynamic || kind.classes.contains(.tableDefinition))
        let isRead: Bool = isKept || reach.contains(.readsConnectionID) || kind.classes.contains(.opaque)
        guard scope.state.isDriverClient, let id = scope.clientSessionID,
            let procedure = scope.environment.database?.connectionIDProcedure
        else {
            if isRead || readsInText && !scope.state.isDriverClient { connections.ownIDWasRead() }
            return done(nil)
        }
        let mayHaveTables: Bool = scope.localPins.contains(.temporaryTables) || connections.hasReachedTemporaryTable
        let createsTable: Bool =
            reach.contains(.createsTemporaryTable)
            || !kind.sessionFacts.isDisjoint(with: [.temporaryTable, .executesPrepared])
        guard isRead || createsTable && !mayHaveTables else { return done(nil) }
        // The value cannot change after a temporary table, so it must then suit every definition that the session may
        // reach later.
        let compares: Bool =
            isRead
            ? Self.comparesID(kind, reaching: reach)
            : scope.environment.sharedState.schema.traits.contains(.comparesConnectionID)
        let present: UInt = connection.session.pseudoThreadID ?? connection.connectionID
        let wanted: UInt = compares ? connection.connectionID : UInt(id.rawValue)
        guard wanted != present else { return done(nil) }
        guard !mayHaveTables else { return done(Self.conflict) }
        StateReader(scope: scope, lease: lease).saveRowCount()
        lease.query(procedure.callSQL(from: present, to: wanted)) { result in
            if case .failure(let error) = result {
                return done(error.replyBeforeStatement.addingContext("setting CONNECTION_ID(); this was not run"))
            }
            connection.session.pseudoThreadID = compares ? nil : wanted
            done(nil)
        }
    }
}
