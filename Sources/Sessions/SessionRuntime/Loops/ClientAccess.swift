package import AdminService
import Authentication
import ClusterModel
package import EventLoop
import LocalDatabase
package import MariaDBConnector
import NodeConfig
package import NodeCore

/// Gives a node's client loops access to its database: publishes the target and the sessions' defaults, and watches for
/// changes.
@LoopActor package final class ClientAccess {
    package let loops: ClientLoops
    package let outcomeMaintenance: OutcomeMaintenance
    /// Nil unless this node serves as master with a private database. No other database is ever replaced.
    private var sequenceKeeper: SequenceKeeper?

    private let context: NodeContext
    private let currentFacts: @LoopActor () -> NodeFacts
    private var defaults: SessionDefaults = SessionDefaults() { didSet { defaultVariables = defaults.variables } }
    /// The variables with which sessions begin, for gateways.
    package private(set) var defaultVariables: [String: String] = [:]

    /// The `sql_mode` that sessions keep until the database restarts, because the new one parses SQL differently.
    package private(set) var formerSQLMode: String?

    /// - Parameter facts: returns the node's current state.
    package init(
        _ context: NodeContext,
        on threads: ClientThreads,
        host: any SessionHost,
        admin: any AdminHandler,
        facts: @escaping @LoopActor () -> NodeFacts
    ) {
        self.context = context
        currentFacts = facts
        let sharedState: SharedClientState = SharedClientState(
            context.appliedPosition,
            context.encryption,
            connectionsMax: context.settings.pool.connectionsMax,
            outputBytes: context.settings.limits.totalOutputBytesMax,
            loops: threads.clientThreads.count,
            writeGate: context.writeGate,
            leaderLease: context.leaderLease,
            gracePeriod: context.gracePeriod,
            mayHaveTemporaryIndex: context.database.mayHaveTemporaryIndex,
            hasRecentReaders: context.database.hasRecentReaders,
            pendingDDL: context.database.pendingDDL,
            schema: context.database.schema.shared
        )
        outcomeMaintenance = OutcomeMaintenance(context, sharedState.outcomes) {
            facts().writeRefusal != nil || facts().delaysWrites
        }
        loops = ClientLoops(context.loop, context.log, sharedState, on: threads, host: host, admin: admin, facts: facts)
        context.database.control.linkedConnections += [
            context.database.positionConnection, loops.privilegeWatch.connection,
        ]
    }

    /// Sets the target of each loop's administrator connection. Nil means that the database is down.
    package func setAdministratorTarget(by administrator: DatabaseTarget?) {
        loops.broadcast { $0.environment.administratorConnection.setTarget(administrator) }
    }

    /// The `health` message about session defaults that the node does not support, or nil if there are none.
    package var defaultsProblem: String? { defaults.healthProblem }

    /// Reloads the defaults after a client changed global variables. `done` receives whether the defaults for new
    /// connections changed.
    ///
    /// - Parameter allowsNewParsing: whether a `sql_mode` that changes how SQL is parsed applies at once.
    package func reloadDefaults(allowsNewParsing: Bool, _ done: @escaping @LoopActor (Bool) -> Void) {
        let old = defaults
        loadDefaults { [self] error in
            if error == nil, !allowsNewParsing {
                let kept: SessionDefaults = old.updated(by: defaults)
                if kept != defaults {
                    defaults = kept
                    formerSQLMode = kept.sqlMode
                }
            }
            done(defaults != old)
        }
    }

    /// Reads the session defaults from the database. `done` receives the error, or nil on success.
    package func loadDefaults(_ done: @escaping @LoopActor (DatabaseError?) -> Void) {
        context.database.control.query(SessionDefaults.defaultsQuery) { [self] result in
            switch result {
            case .success(let found):
                defaults = SessionDefaults(found)
                formerSQLMode = nil
                done(nil)
            case .failure(let error): done(error)
            }
        }
    }

    /// Opens new database connections with the settings for the node's current role. Sessions keep theirs until the
    /// role changes.
    package func openDatabase() {
        let settings = context.settings
        // Every connection gets the same setup, so that the server parses SQL as the gate does.
        var setup = [defaults.connectionSetupSQL(statementMs: settings.limits.statementTimeoutMs)]
        // The gate already refuses writes on a slave. This blocks any that it misses, whatever the account's privileges
        // are.
        if currentFacts().statementRole == .slave { setup.append("SET SESSION TRANSACTION READ ONLY") }
        if sequenceKeeper == nil { loops.sharedState.sequences.beginRun(nowNs: EventLoop.nowNanoseconds()) }
        if currentFacts().statementRole == .master, sequenceKeeper == nil, context.database.isPrivate {
            sequenceKeeper = context.adminTarget.map { SequenceKeeper(context, loops.sharedState, $0) }
        }
        var target = context.database.server?.clientTarget(
            setup: setup,
            multiStatements: settings.session.allowsMultiStatements || settings.mysql.allowsMultiStatements
        )
        target?.keepsAccountLimits = settings.authentication == .accounts
        let database = ClientDatabase(
            target: target,
            defaults: defaults,
            administratorAccount: context.database.server?.administratorLogin,
            grantingAccount: context.database.server?.grantingLogin,
            connectionIDProcedure: context.database.connectionIDProcedure,
            statementMsMax: settings.limits.statementTimeoutMs
        )
        loops.loginQueue.setDatabaseTarget(target)
        loops.broadcast { $0.use(database) }
        loops.privilegeWatch.databaseOpened()
    }

    /// Stops running clients' statements until `openDatabase` is called.
    package func closeDatabase() {
        sequenceKeeper.take()?.stop()
        loops.loginQueue.setDatabaseTarget(nil)
        loops.broadcast { $0.environment.closeDatabase() }
    }
}
