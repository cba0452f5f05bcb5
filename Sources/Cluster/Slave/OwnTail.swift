import ClusterModel
import EventLoop
import MariaDBConnector

/// Classifies the transactions that a slave's database logged under its own server id at the end of its binlog.
///
/// Crash recovery logs DDL statements there, into the file that the start has opened. Anything else was written bypassing the node.
@LoopActor enum OwnTail {
    /// Recovery logs a few events, and the node checks right after it.
    private static let eventsMax = 500

    static func isForeignWrite(_ control: ControlConnection, _ done: @escaping @LoopActor (Result<Bool, DatabaseError>) -> Void) {
        control.query("SHOW MASTER STATUS") { status in
            let file: String
            do throws(DatabaseError) { file = try status.get().first ?? "" } catch { return done(.failure(error)) }
            control.query("SHOW BINLOG EVENTS IN \(Quoting.text(file)) LIMIT \(eventsMax)") { done($0.map { isForeignWrite(events: $0.rows) }) }
        }
    }

    /// - Parameter events: the rows of SHOW BINLOG EVENTS: file, position, type, server id, end position, text.
    private static func isForeignWrite(events: [[String?]]) -> Bool {
        let own = events.filter { $0.count >= 6 && $0[3].flatMap { UInt32($0) } ?? 0 >= WriterID.idleFirst }.compactMap { $0[2] }
        // Without a transaction in this file, the write predates the start.
        return own.contains("Table_map") || !own.contains("Gtid")
    }
}
