import BackupRepository
import BinlogFormat
import BlockingClient
import ClusterModel
import Digests
import Glibc
import SystemIO

/// Replays archived transactions through the server's own replication thread, by giving them to it as its relay log.
final class ArchiveReplay {
    private static let bufferBytes: Int = 4 << 20
    /// The relay log is applied and emptied at this size.
    private static let roundBytes: Int = 256 << 20

    private let server: BlockingConnection
    private let work: String
    private let progress: (String) -> Void
    private var head: [UInt8] = []
    private var buffer: [UInt8] = []
    private var splitter: RowStatementSplitter = RowStatementSplitter()
    /// The last event that was read. It waits here, because the splitter needs the type of the next one.
    private var heldEvent: [UInt8] = []
    private var fileBytes: Int = 0
    /// The time of the last transaction that was replayed.
    private(set) var time: Moment?

    private var relayPath: String { work + "/archive" }

    init(_ server: BlockingConnection, work: String, progress: @escaping (String) -> Void) {
        self.server = server
        self.work = work
        self.progress = progress
    }

    /// Returns the position that was reached.
    func run(_ plan: RestorePlan) throws(OperationFailure) -> Position {
        var reader = ArchiveReader(plan.history, after: plan.base.position)
        var reached = plan.base.position
        try server.run("RESET SLAVE ALL", "SET GLOBAL gtid_slave_pos='\(reached.gtid?.description ?? "")'")
        // A base backup has no rows of MEMORY tables, so changes to them may find none.
        let memoryTables = try Table.all(on: server).filter { $0.engine == "MEMORY" }
        if !memoryTables.isEmpty { try server.run("SET GLOBAL slave_exec_mode=IDEMPOTENT") }
        guard !plan.isComplete(at: reached) else { return reached }
        do throws(OperationFailure) {
            _ = try reader.read { item throws(OperationFailure) in
                switch item {
                case .format(let event): head = [0xFE, 0x62, 0x69, 0x6E] + event
                case .begin(let gtid, let committed):
                    guard try plan.includes(gtid, committed: committed) else { return false }
                    time = committed
                case .event(let event):
                    try forwardHeldEvent(before: EventHeader(event)?.type)
                    heldEvent += event
                case .end(let gtid):
                    try forwardHeldEvent(before: nil)
                    reached = Position(gtid)
                    if fileBytes >= Self.roundBytes { try apply(upTo: reached) }
                }
                return true
            }
        } catch {
            // Damage after the target does not matter.
            guard plan.isComplete(at: reached), time != nil else { throw error }
        }
        try apply(upTo: reached)
        return reached
    }

    private func forwardHeldEvent(before next: EventType?) throws(OperationFailure) {
        heldEvent.withUnsafeBytes { splitter.forward($0, nextType: { next }, Digests.crc32) { buffer += $0 } }
        heldEvent.removeAll(keepingCapacity: true)
        if buffer.count >= Self.bufferBytes { try writeBuffer() }
    }

    private func writeBuffer() throws(OperationFailure) {
        do throws(SystemError) {
            try FileIO.write(fileBytes == 0 ? head + buffer : buffer, toFile: relayPath, appending: fileBytes > 0)
        } catch {
            throw OperationFailure("the relay log cannot be written: \(error)")
        }
        fileBytes += buffer.count
        buffer.removeAll(keepingCapacity: true)
    }

    private func apply(upTo goal: Position) throws(OperationFailure) {
        guard fileBytes + buffer.count > 0 else { return }
        try writeBuffer()
        try requireFreeSpace(in: work)
        // The server creates two relay logs, and the archive replaces the closed one. The host is never contacted,
        // because only the SQL thread starts.
        try server.run("CHANGE MASTER TO MASTER_HOST='archive.invalid', MASTER_USE_GTID=no", "FLUSH LOCAL RELAY LOGS")
        let first = ((try? FileIO.entryNames(in: work)) ?? []).filter { $0.hasPrefix("relay.0") }.min() ?? ""
        guard rename(relayPath, work + "/" + first) == 0 else {
            throw OperationFailure("\(SystemError("rename to " + first))")
        }
        try server.run(
            "CHANGE MASTER TO RELAY_LOG_FILE=\(Quoting.stringLiteral(first)), RELAY_LOG_POS=4", "START SLAVE SQL_THREAD"
        )
        while try server.textValue("SELECT MASTER_GTID_WAIT('\(goal)', 1)") != "0" {
            let applied = try server.textValue("SELECT @@gtid_slave_pos")
            progress("replaying \(applied) of \(goal)")
            // These are Slave_SQL_Running and Last_SQL_Errno.
            guard let row = try server.textRows("SHOW SLAVE STATUS").first, row.count > 36 else {
                throw OperationFailure("the replay has stopped")
            }
            guard row[11] == "Yes" else {
                throw OperationFailure("the transaction after \(applied) cannot be replayed: error \(row[36])")
            }
            try requireFreeSpace(in: work)
        }
        try server.run("STOP SLAVE", "RESET SLAVE ALL")
        fileBytes = 0
    }
}
