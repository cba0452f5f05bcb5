package import ClusterModel
package import EventLoop
package import MariaDBConnector
package import NodeConfig

/// This node's MariaDB server, and the node's own connections to it. All administration SQL is in this module, behind typed operations.
@LoopActor package final class LocalDatabase {
    package typealias Done<Value> = @LoopActor (Result<Value, DatabaseError>) -> Void

    /// Nil on a witness, and before the node has a role.
    package var server: DatabaseServer?
    package let isPrivate: Bool
    /// The connection for administration statements, some of which are slow.
    package let control: ControlConnection
    /// The connection that polls the applied position. Clients wait for its results, so no slow statement may use it.
    package let positions: ControlConnection
    package let probe: DatabaseProbe
    package let applied = AppliedPosition()
    let loop: EventLoop
    private let directory: String

    package init(_ loop: EventLoop, _ settings: NodeSettings, directory: String) {
        (self.loop, self.directory, isPrivate) = (loop, directory, settings.database.mode == .private)
        (control, positions) = (ControlConnection(loop), ControlConnection(loop))
        probe = DatabaseProbe(loop, paths: [directory, directory + "/mariadb"], silentAfterMs: settings.failover.silentDatabaseMs)
    }

    package var isUp: Bool { server?.endpoint != nil }
    /// The target of the node's own connections. Nil while the server is down.
    package var administrator: DatabaseTarget? { server?.administrator }

    package var binlog: BinlogAdmin { BinlogAdmin(control: control) }
    package var replica: ReplicaAdmin { ReplicaAdmin(control: control) }
    package var contents: ContentsAdmin { ContentsAdmin(control: control) }
    package var accounts: AccountAdmin { AccountAdmin(control: control) }
    package var logOrigin: LogOrigin { LogOrigin(control, directory: directory, isPrivate: isPrivate) }

    // MARK: Reading

    package func readPositions(_ done: @escaping Done<DatabasePositions>) {
        let sql = "SELECT @@GLOBAL.gtid_binlog_pos AS binlog, @@GLOBAL.gtid_slave_pos AS slave, @@GLOBAL.gtid_binlog_state AS state"
        control.query(sql) { done($0.map(DatabasePositions.init)) }
    }

    package func readSupport(_ done: @escaping Done<ServerSupport>) {
        control.query(ServerSupport.query) { done($0.map { ServerSupport(rows: $0.rows) }) }
    }

    /// Finds out whether an external server accepts PROXY headers from the node.
    package func detectProxyProtocol(_ done: @escaping @LoopActor () -> Void) {
        control.query("SELECT @@GLOBAL.proxy_protocol_networks") { [self] result in
            if case .success(let found) = result { server?.setProxyNetworks(found.first ?? "") }
            done()
        }
    }

    /// The result of one check of a running server.
    package struct Inspection {
        /// The settings that differ from the required ones, each with its value.
        package let unmet: [(setting: RequiredSettings.Setting, found: String?)]
        /// The number of connections that the server has refused because of `max_connections`.
        package let refusedConnections: Int
        /// The value of `gtid_binlog_state`.
        package let binlogState: String
    }

    package func inspect(_ required: RequiredSettings, _ done: @escaping Done<Inspection>) {
        let refusals = "(SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'CONNECTION_ERRORS_MAX_CONNECTIONS')"
        control.query("SELECT \(required.columns(.watch)), \(refusals) AS refusals, @@GLOBAL.gtid_binlog_state AS written") { result in
            done(
                result.map { found in
                    Inspection(
                        unmet: required.unmet(.watch) { found[$0] }.map { ($0, found[$0.variable]) },
                        refusedConnections: found["refusals"].flatMap { Int($0) } ?? 0, binlogState: found["written"] ?? "")
                })
        }
    }

    // MARK: Roles

    package func correct(_ setting: RequiredSettings.Setting, done: @escaping Done<Void>) { control.queries([setting.statement], done: done) }

    /// Configures a server as the master. The server must have been started for a master, or have served as one before.
    package func configureAsMaster(serverID: UInt32, done: @escaping Done<Void>) {
        // A private server may have been started with a slave's settings.
        let durability = isPrivate ? RequiredSettings.durability(isMaster: true).map(\.statement) : []
        control.queries(["SET GLOBAL read_only=0", "SET GLOBAL server_id=\(serverID)"] + durability, done: done)
    }

    package func configureAsSlave(serverID: UInt32, done: @escaping Done<Void>) {
        // Semi-sync was enabled only so that crash recovery would roll back waiting commits. Replication from the journal must not use it.
        let semiSync = isPrivate ? ["SET GLOBAL rpl_semi_sync_slave_enabled=OFF"] : []
        control.queries(["SET GLOBAL read_only=1", "SET GLOBAL server_id=\(serverID)"] + semiSync, done: done)
    }

    /// - Parameter endsRootSessions: kills root's sessions on a private server. They would otherwise keep logging under the old server ID.
    package func setServerID(_ id: UInt32, endsRootSessions: Bool = false, done: @escaping Done<Void>) {
        control.queries(["SET GLOBAL server_id=\(id)"] + (endsRootSessions && isPrivate ? ["KILL CONNECTION USER root"] : []), done: done)
    }

    package func enableWrites(done: @escaping Done<Void>) { control.queries(["SET GLOBAL read_only=0"], done: done) }

    /// Sets whether commits wait for the node's acknowledgement.
    package func setSemiSync(_ isEnabled: Bool, done: @escaping Done<Void> = { _ in }) {
        control.queries(RequiredSettings.semiSync(isEnabled: isEnabled).map(\.statement), done: done)
    }

    package func kill(connection id: UInt) { control.query("KILL CONNECTION \(id)") { _ in } }
}

/// The GTID positions of a server.
package struct DatabasePositions {
    package let binlog: Position
    /// The last transaction that the server applied as a replica.
    package let slave: Position
    /// The last logged transaction of every server that ever wrote to the log.
    package let lastByWriter: [GTID]
    /// Whether the server has logged anything, and whether it has applied anything as a replica, in any replication domain.
    package let hasLogged: Bool, hasReplicated: Bool

    fileprivate init(_ found: SmallResult) {
        let (logged, replicated) = (found["binlog"] ?? "", found["slave"] ?? "")
        (binlog, slave) = (Position(list: logged) ?? .start, Position(list: replicated) ?? .start)
        (hasLogged, hasReplicated) = (!logged.isEmpty, !replicated.isEmpty)
        lastByWriter = (found["state"] ?? "").split(separator: ",").compactMap { GTID($0) }
    }
}
