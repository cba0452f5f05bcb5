package import ClusterModel
package import EventLoop
import MariaDBConnector
import SchemaCatalog
import StatementGate

/// Operations on the server's replica threads, which apply the node's journal.
@LoopActor package struct ReplicaAdmin {
    package struct Status {
        package let isApplying: Bool
        package let isReceiving: Bool
        /// The error of the applier thread, or 0.
        package let errorNumber: Int
        /// The message of either thread's error. It may contain row data.
        package let errorMessage: String?
        let sourceUser: String?
    }

    let control: ControlConnection
    let schema: SchemaReader

    /// Makes the server replicate from a loopback port.
    ///
    /// - Parameter position: replaces the server's own record of what it has applied, unless it is nil.
    package func start(
        port: UInt16,
        user: String,
        password: String,
        position: Position?,
        done: @escaping LocalDatabase.ResultHandler<Void>
    ) {
        let source = """
            CHANGE MASTER TO MASTER_HOST='127.0.0.1', MASTER_PORT=\(port), MASTER_USER='\(user)', \
            MASTER_PASSWORD='\(password)', MASTER_USE_GTID=slave_pos, MASTER_CONNECT_RETRY=1, MASTER_SSL=0, \
            MASTER_SSL_VERIFY_SERVER_CERT=0, MASTER_HEARTBEAT_PERIOD=5
            """
        let repair = position.map { ["SET GLOBAL gtid_slave_pos='\($0.gtid?.description ?? "")'"] } ?? []
        // A crash can leave relay-log.info naming a file that is gone, and only RESET SLAVE then lets the server
        // replicate again. It keeps the applied position. `init_slave` runs in the applier thread's session each time
        // the thread starts.
        control.runInOrder(
            ["STOP SLAVE", "RESET SLAVE"] + repair + [
                source, "SET GLOBAL init_slave='\(SessionVariables.applierSetupSQL)'", "START SLAVE",
            ],
            done: done
        )
    }

    package func readStatus(_ done: @escaping LocalDatabase.ResultHandler<Status>) {
        control.query("SHOW SLAVE STATUS") { result in
            done(
                result.map { status in
                    Status(
                        isApplying: status["Slave_SQL_Running"] == "Yes",
                        isReceiving: status["Slave_IO_Running"] != "No",
                        errorNumber: Int(status["Last_SQL_Errno"] ?? "") ?? 0,
                        errorMessage: [status["Last_SQL_Error"], status["Last_IO_Error"]].compactMap { $0 }.first {
                            !$0.isEmpty
                        },
                        sourceUser: status["Master_User"]
                    )
                }
            )
        }
    }

    package func resumeThreads(done: @escaping @LoopActor () -> Void = {}) {
        control.query("START SLAVE") { _ in done() }
    }

    /// Stops both threads. At their next start, they discard the relay log and request what follows the applied
    /// position.
    package func stopThreads(done: @escaping LocalDatabase.ResultHandler<Void>) {
        control.runInOrder(["STOP SLAVE"], done: done)
    }

    /// Stops both threads without waiting for the current event, whose transaction is rolled back.
    package func abortThreads(done: @escaping LocalDatabase.ResultHandler<Void>) {
        control.query("SELECT ID FROM information_schema.PROCESSLIST WHERE COMMAND IN ('Slave_SQL', 'Slave_worker')") {
            result in
            for id in (try? result.get())?.rows.firstColumn ?? [] { control.query("KILL CONNECTION \(id)") { _ in } }
            stopThreads(done: done)
        }
    }

    package func stopApplying(done: @escaping LocalDatabase.ResultHandler<Void>) {
        control.runInOrder(["STOP SLAVE SQL_THREAD"], done: done)
    }

    package func skipOneTransaction(done: @escaping LocalDatabase.ResultHandler<Void>) {
        control.runInOrder(["STOP SLAVE", "SET GLOBAL sql_slave_skip_counter=1", "START SLAVE"], done: done)
    }

    package func setSkipsRowErrors(_ skips: Bool, done: @escaping LocalDatabase.ResultHandler<Void> = { _ in }) {
        control.runInOrder(["SET GLOBAL slave_exec_mode='\(skips ? "IDEMPOTENT" : "STRICT")'"], done: done)
    }

    /// - Parameter table: the database and the table, joined by a dot and unquoted.
    package func isMemoryTable(_ table: String, done: @escaping @LoopActor (Bool) -> Void) {
        schema.afterReading {
            done(schema.shared.objects(with: .memory).contains { "\($0.name.database).\($0.name.name)" == table })
        }
    }

    /// Durably records the position of a snapshot that has just been loaded into the server.
    package func setPosition(_ gtid: GTID, done: @escaping LocalDatabase.ResultHandler<Void>) {
        // Set the binlog state first. After the unsynced commit of `gtid_slave_pos`, it would wait up to a second for
        // the server's next flush.
        let statements = [
            "STOP SLAVE", "RESET MASTER", "SET GLOBAL gtid_binlog_state='\(gtid)'",
            "SET GLOBAL gtid_slave_pos='\(gtid)'",
        ]
        control.runInOrder(statements + BinlogAdmin.flushStatements, done: done)
    }

    /// Removes the replication configuration, and enables the durability settings that a master needs.
    package func endReplication(flushesLogs: Bool, done: @escaping LocalDatabase.ResultHandler<Void>) {
        let durability = RequiredSettings.durabilitySettings(isMaster: true).map(\.setGlobalSQL)
        control.runInOrder(
            ["STOP SLAVE", "RESET SLAVE ALL"] + durability + (flushesLogs ? BinlogAdmin.flushStatements : []),
            done: done
        )
    }

    /// Stops the replica's I/O thread if it is configured to log in to its source as `user`.
    package func disconnect(ifUserIs user: String, done: @escaping LocalDatabase.ResultHandler<Void>) {
        readStatus { result in
            guard (try? result.get())?.sourceUser == user else { return done(result.map { _ in () }) }
            control.runInOrder(["STOP SLAVE IO_THREAD"], done: done)
        }
    }
}
