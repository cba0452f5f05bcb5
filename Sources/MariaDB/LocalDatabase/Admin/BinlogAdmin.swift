package import ClusterModel
package import EventLoop
import MariaDBConnector

/// Operations on the server's binlog.
@LoopActor package struct BinlogAdmin {
    package struct File: Hashable {
        package let name: String
        package let bytes: Int
    }

    static let flushStatements: [String] = ["FLUSH LOCAL BINARY LOGS", withFullDurability("FLUSH LOCAL ENGINE LOGS")]
    /// The number of binlog events to examine. Crash recovery logs only a few, and the check runs right after it.
    private static let recoveryEventsMax = 500

    let control: ControlConnection

    /// FLUSH ENGINE LOGS syncs the redo log only if commits do, which is not so on a slave. The result is one
    /// statement, so that no other change of that setting can come in between.
    private static func withFullDurability(_ sql: String) -> String {
        let setting = "innodb_flush_log_at_trx_commit"
        return
            """
            BEGIN NOT ATOMIC DECLARE former INT DEFAULT @@GLOBAL.\(setting); SET GLOBAL \(setting)=1; \(sql); SET \
            GLOBAL \(setting)=former; END
            """
    }

    /// A row of `SHOW BINLOG EVENTS`.
    private struct ListedEvent {
        let type: String
        let serverID: UInt32
        let text: String?

        init(_ row: inout RowReader) {
            // These are the file and the event's offset.
            row.skip(2)
            type = row.text()
            serverID = row.number() ?? 0
            // This is the next event's offset.
            row.skip()
            text = row.optionalText()
        }
    }

    /// Lists the files, oldest first.
    package func listFiles(_ done: @escaping LocalDatabase.ResultHandler<[File]>) {
        control.query("SHOW BINARY LOGS") { result in
            done(
                result.map { found in
                    found.rows.decode { row in
                        guard let name = row.optionalText(), let bytes: Int = row.number() else { return nil }
                        return File(name: name, bytes: bytes)
                    }
                }
            )
        }
    }

    /// Reads the position at which the file begins, from its second event (the GTID list). Calls `done` with nil if
    /// that fails.
    package func readStartPosition(of file: File, done: @escaping @LoopActor (Position?) -> Void) {
        control.query("SHOW BINLOG EVENTS IN '\(file.name)' LIMIT 2") { result in
            let events: [ListedEvent] = (try? result.get())?.rows.decode(ListedEvent.init) ?? []
            guard let list = events.dropFirst().first?.text else { return done(nil) }
            let gtids = list.dropFirst().dropLast().split(separator: ",").compactMap { GTID($0.drop { $0 == " " }) }
            done(gtids.filter { $0.domain == 0 }.map { Position($0) }.max() ?? .start)
        }
    }

    /// Calls `done` with nil if the end cannot be read.
    package func readEnd(_ done: @escaping @LoopActor (BinlogCoordinates?) -> Void) {
        control.query("SHOW MASTER STATUS") { result in
            guard case .success(let found) = result, let file = found["File"],
                let offset = found["Position"].flatMap({ UInt64($0) })
            else {
                return done(nil)
            }
            done(BinlogCoordinates(file: Array(file.utf8), offset: offset))
        }
    }

    package func purge(before file: File, done: @escaping LocalDatabase.ResultHandler<Void>) {
        control.runInOrder(["PURGE BINARY LOGS TO '\(file.name)'"], done: done)
    }

    /// Makes all commits so far durable, although a slave's database does not sync each one.
    package func flush(done: @escaping LocalDatabase.ResultHandler<Void>) {
        control.runInOrder(Self.flushStatements, done: done)
    }

    /// Stops replication and replaces the binlog by an empty one that follows `position`.
    package func reset(after position: Position, done: @escaping LocalDatabase.ResultHandler<Void>) {
        // Set the binlog state, because an empty state would mean that no transactions preceded the new binlog.
        control.runInOrder(
            ["STOP SLAVE", "RESET MASTER"] + (position.gtid.map { ["SET GLOBAL gtid_binlog_state='\($0)'"] } ?? []),
            done: done
        )
    }

    /// Replaces the binlog by an empty one that follows `state`, the last transaction of each writer, oldest first.
    ///
    /// - Parameter flusher: a second connection. Each reset waits for the next flush of the redo log, which may
    ///   otherwise be a second away.
    func restart(
        state: some Sequence<GTID>,
        flusher: ControlConnection,
        loop: EventLoop,
        done: @escaping LocalDatabase.ResultHandler<Void>
    ) {
        var writers: Set<UInt32> = []
        let list = state.reversed().filter { writers.insert($0.serverID).inserted }.reversed().map(\.description)
            .joined(separator: ",")
        // A reader that has disconnected keeps its thread until the next event, and that thread would block the reset.
        let endReaders = """
            BEGIN NOT ATOMIC DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; \
            FOR reader IN (SELECT ID FROM information_schema.PROCESSLIST WHERE COMMAND = 'Binlog Dump') \
            DO EXECUTE IMMEDIATE CONCAT('KILL ', reader.ID); END FOR; END
            """
        var isRunning = true
        func keepFlushing() {
            guard isRunning else { return }
            flusher.query("FLUSH LOCAL ENGINE LOGS") { _ in loop.after(milliseconds: 2) { keepFlushing() } }
        }
        keepFlushing()
        control.runInOrder([
            endReaders, Self.withFullDurability("RESET MASTER; SET GLOBAL gtid_binlog_state='\(list)'"),
        ]) {
            isRunning = false
            done($0)
        }
    }

    /// Determines the source of the transactions that a slave's database logged under its own server ID. The result is
    /// true for writes that bypassed the node, and false for the DDL statements that crash recovery logs into the
    /// newest file.
    package func endsWithForeignWrite(_ done: @escaping LocalDatabase.ResultHandler<Bool>) {
        control.query("SHOW MASTER STATUS") { status in
            let file: String
            do throws(DatabaseError) { file = try status.get().firstField ?? "" } catch { return done(.failure(error)) }
            control.query("SHOW BINLOG EVENTS IN \(Quoting.stringLiteral(file)) LIMIT \(Self.recoveryEventsMax)") {
                result in
                done(
                    result.map { events in
                        let own: [String] = events.rows.decode(ListedEvent.init).filter {
                            $0.serverID >= WriterID.firstNonMasterServerID
                        }.map(\.type)
                        // If this file has no such transaction, the write happened before the server started, so crash
                        // recovery did not log it.
                        return own.contains("Table_map") || !own.contains("Gtid")
                    }
                )
            }
        }
    }
}
