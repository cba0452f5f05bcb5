package import ClusterModel
package import EventLoop
import MariaDBConnector

/// Gives a master's running server the settings of a slave, and ends all its sessions, so that it keeps its cache and
/// needs no crash recovery.
///
/// A KILL completes a commit that waits for a quorum. The server therefore blocks all commits first, which succeeds
/// only once none waits.
@LoopActor package enum Demotion {
    private static let timeoutMs: Int = 3000

    /// Calls `done` with nil, or with the reason why the server must be killed instead.
    ///
    /// - Parameter position: the end of the log that a quorum has.
    package static func run(
        _ database: LocalDatabase,
        at position: Position,
        serverID: UInt32,
        done: @escaping @LoopActor (StepResult) -> Void
    ) {
        guard let target = database.administratorTarget else { return done(.failure("it is down")) }
        let loop: EventLoop = database.loop
        let requireNoWrite: String = """
            IF @@GLOBAL.gtid_binlog_pos <> '\(position.gtid?.description ?? "")' \
            THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'it has a write that a quorum may lack'; END IF
            """
        let others: String = "FROM information_schema.PROCESSLIST WHERE ID <> CONNECTION_ID() AND USER <> 'system user'"
        // The error is ER_NO_SUCH_THREAD.
        let endSessions: String = """
            BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR 1094 BEGIN END; WHILE EXISTS (SELECT 1 \(others)) DO FOR \
            other IN (SELECT ID \(others) AND COMMAND <> 'Killed') DO EXECUTE IMMEDIATE CONCAT('KILL ', other.ID); END \
            FOR; DO SLEEP(0.001); END WHILE; END
            """
        let block: [String] = [
            "SET SESSION lock_wait_timeout=1", "SET GLOBAL event_scheduler=OFF", "BACKUP STAGE START",
            "BACKUP STAGE BLOCK_COMMIT", requireNoWrite, "SET GLOBAL server_id=\(serverID)", endSessions,
            requireNoWrite,
        ]
        let release: [String] =
            RequiredSettings.semiSyncSettings(isEnabled: false).map(\.setGlobalSQL) + [
                "BACKUP STAGE END", "SET GLOBAL read_only=1",
            ]
        // The journal begins with the binlog's newest file, so that one is better empty.
        let settle: [String] =
            BinlogAdmin.flushStatements + RequiredSettings.durabilitySettings(isMaster: false).map(\.setGlobalSQL)
        let connection: ControlConnection = ControlConnection(loop, isLogged: false)
        connection.setTarget(target)
        var pending: (@LoopActor (StepResult) -> Void)? = done
        func finish(_ result: StepResult) {
            pending.take()?(result)
            connection.setTarget(nil)
        }
        loop.after(milliseconds: timeoutMs) { finish(.failure("its sessions did not end within \(timeoutMs) ms")) }
        connection.queryInOrder(block + ["XA RECOVER"]) { result in
            if case .failure(let error) = result { return finish(.failure(StepFailure(error.messageText))) }
            // A prepared XA transaction without changes is in no log. Only a restart forgets it, and its XID would stop
            // the replica.
            guard case .success(let rows) = result, rows.last?.isEmpty == true else {
                return finish(.failure("it has a prepared XA transaction"))
            }
            connection.runInOrder(release + settle) { result in
                finish(result.mapError { StepFailure($0.messageText) })
            }
        }
    }
}
