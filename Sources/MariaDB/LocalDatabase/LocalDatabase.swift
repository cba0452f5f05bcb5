package import ClusterModel
package import EventLoop
package import MariaDBConnector
package import NodeConfig

/// This node's MariaDB server, and the node's own connections to it. All administration SQL is in this module, behind
/// typed operations.
@LoopActor package final class LocalDatabase {
    package typealias ResultHandler<Value> = @LoopActor (Result<Value, DatabaseError>) -> Void

    /// Nil on a witness, and before the node has a role.
    package var server: DatabaseServer?
    package let isPrivate: Bool
    /// The connection for administration statements, some of which are slow.
    package let control: ControlConnection
    /// The connection that polls the applied position. Clients wait for its results, so no slow statement may use it.
    package let positionConnection: ControlConnection
    /// The connections for temporary indexes, which take long, and for ending readers, which must never wait behind
    /// another statement.
    private let indexConnection: ControlConnection, readerConnection: ControlConnection
    /// The connection for changes that every node makes for itself. No other connection ever switches `sql_log_bin` for
    /// its session.
    private let unloggedConnection: ControlConnection
    package let probe: DatabaseProbe
    package let appliedPosition = AppliedPosition()
    /// Nil for an external database, which the node neither kills nor checks after a crash.
    package let pendingDDL: PendingDDL?
    package let mayHaveTemporaryIndex = SharedFlag()
    /// Sessions set this on a slave, and the slave's role clears it twice a second.
    package let hasRecentReaders = SharedFlag()
    /// Set if the last `SequenceRepair` failed.
    package internal(set) var sequenceProblem: String?
    package let schema: SchemaReader
    let loop: EventLoop
    private let dataDirectory: String

    package init(_ loop: EventLoop, _ settings: NodeSettings, directory: String) {
        pendingDDL = settings.database.mode == .private ? PendingDDL(directory: directory) : nil
        self.loop = loop
        self.dataDirectory = directory
        isPrivate = settings.database.mode == .private
        schema = SchemaReader(loop)
        control = ControlConnection(loop)
        positionConnection = ControlConnection(loop)
        indexConnection = ControlConnection(loop)
        readerConnection = ControlConnection(loop)
        unloggedConnection = ControlConnection(loop, isLogged: false)
        control.linkedConnections += [indexConnection, readerConnection, unloggedConnection]
        probe = DatabaseProbe(
            loop,
            paths: [directory, directory + "/mariadb"],
            applied: appliedPosition,
            silentAfterMs: settings.failover.activeDatabaseTimeoutMs
        )
    }

    package var series: ServerSeries? { server?.series }

    package var isUp: Bool { server?.endpoint != nil }
    /// The target of the node's own connections. Nil while the server is down.
    package var administratorTarget: DatabaseTarget? { server?.administratorTarget }

    package var binlog: BinlogAdmin { BinlogAdmin(control: control) }
    package var replica: ReplicaAdmin { ReplicaAdmin(control: control, schema: schema) }
    package var xa: XAAdmin { XAAdmin(control: unloggedConnection) }
    package var contents: ContentsAdmin { ContentsAdmin(control: control, unlogged: unloggedConnection) }
    package var temporaryIndexes: TemporaryIndexAdmin { TemporaryIndexAdmin(connection: indexConnection) }
    package var shapes: ShapeAdmin { ShapeAdmin(connection: unloggedConnection) }
    package var blockingReaders: BlockingReaderAdmin {
        BlockingReaderAdmin(connection: readerConnection, isPrivate: isPrivate)
    }
    package var accounts: AccountAdmin {
        AccountAdmin(
            control: control,
            unlogged: unloggedConnection,
            schema: schema.shared,
            procedure: connectionIDProcedure
        )
    }
    /// Nil unless the database is private.
    package var connectionIDProcedure: ConnectionIDProcedure? {
        isPrivate ? server.map { ConnectionIDProcedure(administrator: $0.administratorLogin) } : nil
    }
    package var logOrigin: LogOrigin { LogOrigin(control, directory: dataDirectory, isPrivate: isPrivate) }

    /// Replaces the binlog by an empty one that follows `state`, the last transaction of each writer, oldest first.
    package func restartBinlog(state: some Sequence<GTID>, done: @escaping ResultHandler<Void>) {
        binlog.restart(state: state, flusher: indexConnection, loop: loop, done: done)
    }

    /// Stops a replica's SQL thread, and writes a checkpoint if the server can. Both can take long. A physical copy
    /// would otherwise carry all redo since the last checkpoint, and a second copy of each table that was created
    /// since.
    package func quiesceReplica(_ done: @escaping ResultHandler<Void>) {
        indexConnection.runInOrder(["STOP SLAVE SQL_THREAD"]) { [indexConnection] result in
            guard case .success = result else { return done(result) }
            indexConnection.query("SET GLOBAL innodb_log_checkpoint_now=ON") { _ in done(result) }
        }
    }

    // MARK: Reading

    package func readPositions(_ done: @escaping ResultHandler<DatabasePositions>) {
        let sql =
            """
            SELECT @@GLOBAL.gtid_binlog_pos AS binlog, @@GLOBAL.gtid_slave_pos AS slave, @@GLOBAL.gtid_binlog_state AS \
            state
            """
        control.query(sql) { done($0.map(DatabasePositions.init)) }
    }

    package func readServerSupport(_ done: @escaping ResultHandler<ServerSupport>) {
        control.query(ServerSupport.variablesQuery) { done($0.map { ServerSupport(rows: $0.rows) }) }
    }

    /// Finds out whether an external server accepts PROXY headers from the node.
    package func detectProxyProtocol(_ done: @escaping @LoopActor () -> Void) {
        control.query("SELECT @@GLOBAL.proxy_protocol_networks") { [self] result in
            if case .success(let found) = result { server?.setProxyNetworks(found.firstField ?? "") }
            done()
        }
    }

    /// The result is constant while the server runs, because both terms use the statement's start time. The uptime is
    /// negative if the clock has been set back.
    package func readStartTime(_ done: @escaping ResultHandler<String?>) {
        let sql: String = """
            SELECT UNIX_TIMESTAMP() - CAST(VARIABLE_VALUE AS SIGNED) FROM information_schema.GLOBAL_STATUS \
            WHERE VARIABLE_NAME='UPTIME'
            """
        control.query(sql) { done($0.map(\.firstField)) }
    }

    /// The result of one check of a running server.
    package struct Inspection {
        /// The settings that differ from the required ones, each with its value.
        package let unmetSettings: [(setting: RequiredSettings.Setting, found: String?)]
        /// The number of connections that the server has refused because of `max_connections`.
        package let refusedConnections: Int
        /// The value of `gtid_binlog_state`.
        package let binlogState: String
        /// Whether `innodb_force_recovery` is set.
        package let isInRecoveryMode: Bool
    }

    package func inspect(_ required: RequiredSettings, _ done: @escaping ResultHandler<Inspection>) {
        let refusals =
            """
            (SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = \
            'CONNECTION_ERRORS_MAX_CONNECTIONS')
            """
        let state: String = "@@GLOBAL.gtid_binlog_state AS written, @@GLOBAL.innodb_force_recovery AS recovery"
        control.query("SELECT \(required.selectList(.correctedAtRuntime)), \(refusals) AS refusals, \(state)") {
            result in
            done(
                result.map { found in
                    Inspection(
                        unmetSettings: required.unmetSettings(.correctedAtRuntime) { found[$0] }.map {
                            ($0, found[$0.variable])
                        },
                        refusedConnections: found["refusals"].flatMap { Int($0) } ?? 0,
                        binlogState: found["written"] ?? "",
                        isInRecoveryMode: found["recovery"] != "0"
                    )
                }
            )
        }
    }

    // MARK: Roles

    package func correctSetting(_ setting: RequiredSettings.Setting, done: @escaping ResultHandler<Void>) {
        changeIdentity([setting.setGlobalSQL], if: setting.variable == "server_id", done)
    }

    /// Configures a server as the master. The server must have been started for a master, or have served as one before.
    package func configureAsMaster(serverID: UInt32, done: @escaping ResultHandler<Void>) {
        // A private server may have been started with a slave's settings.
        let durability = isPrivate ? RequiredSettings.durabilitySettings(isMaster: true).map(\.setGlobalSQL) : []
        changeIdentity(["SET GLOBAL read_only=0", "SET GLOBAL server_id=\(serverID)"] + durability, done)
    }

    package func configureAsSlave(serverID: UInt32, done: @escaping ResultHandler<Void>) {
        // Semi-sync was enabled only so that crash recovery would roll back waiting commits. Replication from the
        // journal must not use it.
        let semiSync = isPrivate ? ["SET GLOBAL rpl_semi_sync_slave_enabled=OFF"] : []
        changeIdentity(["SET GLOBAL read_only=1", "SET GLOBAL server_id=\(serverID)"] + semiSync, done)
    }

    /// - Parameter endsRootSessions: kills root's sessions on a private server. They would otherwise keep logging under
    ///   the old server ID.
    package func setServerID(_ id: UInt32, endsRootSessions: Bool = false, done: @escaping ResultHandler<Void>) {
        changeIdentity(
            ["SET GLOBAL server_id=\(id)"]
                + (endsRootSessions && isPrivate ? ["KILL CONNECTION USER root@localhost"] : []),
            done
        )
    }

    /// Runs statements that set `server_id`, after which all of the node's own connections replace their sessions.
    private func changeIdentity(_ statements: [String], if isChange: Bool = true, _ done: @escaping ResultHandler<Void>)
    {
        control.runInOrder(statements) { [self] result in
            if isChange { server?.identity.changed() }
            done(result)
        }
    }

    package func enableWrites(done: @escaping ResultHandler<Void>) {
        control.runInOrder(["SET GLOBAL read_only=0"], done: done)
    }

    /// Sets whether commits wait for the node's acknowledgement.
    package func setSemiSync(_ isEnabled: Bool, done: @escaping ResultHandler<Void> = { _ in }) {
        control.runInOrder(RequiredSettings.semiSyncSettings(isEnabled: isEnabled).map(\.setGlobalSQL), done: done)
    }

    package func kill(connection id: UInt) { control.query("KILL CONNECTION \(id)") { _ in } }
}

/// The GTID positions of a server.
package struct DatabasePositions {
    package let binlogEnd: Position
    /// The last transaction that the server applied as a replica.
    package let appliedAsReplica: Position
    /// The last logged transaction of every server that ever wrote to the log.
    package let lastByWriter: [GTID]
    /// Whether the server has logged anything, and whether it has applied anything as a replica, in any replication
    /// domain.
    package let hasLogged: Bool, hasReplicated: Bool

    fileprivate init(_ found: SmallResult) {
        let logged = found["binlog"] ?? ""
        let replicated = found["slave"] ?? ""
        binlogEnd = Position(list: logged) ?? .start
        appliedAsReplica = Position(list: replicated) ?? .start
        hasLogged = !logged.isEmpty
        hasReplicated = !replicated.isEmpty
        lastByWriter = (found["state"] ?? "").split(separator: ",").compactMap { GTID($0) }
    }
}
