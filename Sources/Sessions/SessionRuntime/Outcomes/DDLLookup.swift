import BinlogFormat
import ClusterModel
import Dispatch
import EventLoop
import SessionMachine
import StatementGate

/// Searches the log that this master has inherited for a former master's DDL.
///
/// That master's part of the log is final, so a statement that it lacks has not taken effect, and never will.
struct DDLLookup {

    private enum FileResult: Sendable {
        case found(TransactionOutcome)
        case continues(after: Position, bytesRead: Int)
    }

    private static let queue: DispatchQueue = DispatchQueue(label: "ddbnode.ddl-lookup")
    private static let bytesMax: Int = 1 << 30

    let environment: SessionEnvironment
    let mark: DDLMark

    /// Calls `done` with nil unless this node is a master that serves.
    func find(_ done: @escaping (TransactionOutcome?) -> Void) {
        guard environment.role == .master, environment.conditions.notReadyError == nil else { return done(nil) }
        environment.callDelegate({ [mark] in $1($0.lastPosition(writtenBy: mark.writer)) }) { (end: Position?) in
            guard let end else { return done(.untraceable) }
            search(after: mark.after, upTo: end, budget: Self.bytesMax, done)
        }
    }

    private func search(
        after start: Position,
        upTo end: Position,
        budget: Int,
        _ done: @escaping (TransactionOutcome?) -> Void
    ) {
        guard start < end else { return done(.notCommitted) }
        environment.callDelegate({ $1($0.retainedEvents(after: start)) }) { (events: RetainedEvents?) in
            guard let events else { return done(.untraceable) }
            environment.loop.run(on: Self.queue) { [mark] in
                Self.search(events, for: mark, budget: budget)
            } done: { result in
                switch result {
                case .found(let finding): done(finding)
                case .continues(let next, let bytes): search(after: next, upTo: end, budget: budget - bytes, done)
                }
            }
        }
    }

    private static func search(_ events: RetainedEvents, for mark: DDLMark, budget: Int) -> FileResult {
        var bytesRead: Int = 0
        var group: GTIDEvent?
        while bytesRead < budget, let chunk = try? events.read() {
            guard !chunk.isEmpty else { return .continues(after: events.end, bytesRead: bytesRead) }
            bytesRead += chunk.count
            if let finding = chunk.withUnsafeBytes({ search($0, for: mark, in: &group) }) { return .found(finding) }
        }
        return .found(.untraceable)
    }

    private static func search(_ chunk: UnsafeRawBufferPointer, for mark: DDLMark, in group: inout GTIDEvent?)
        -> TransactionOutcome?
    {
        var rest: UnsafeRawBufferPointer = chunk
        while !rest.isEmpty {
            guard let header = EventHeader(rest), (EventHeader.byteCount...rest.count).contains(header.eventBytes)
            else { return .untraceable }
            let event: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: rest[..<header.eventBytes])
            rest = UnsafeRawBufferPointer(rebasing: rest[header.eventBytes...])
            if header.type == .gtid { group = try? GTIDEvent(event: event, header: header) }
            guard header.type == .query || header.type == .queryCompressed, header.serverID == mark.writer,
                QueryEvent.threadID(in: event) == mark.threadID
            else { continue }
            guard header.type == .query, let query = QueryEvent(event), query.errorNumber == 0, let gtid = group?.gtid
            else { return .untraceable }
            let mode: LexicalMode = LexicalMode(sqlModeBits: query.sqlMode, clientCollationID: query.clientCollationID)
            let title: String = LoggedStatement(query.sql, database: query.database, mode: mode).title
            return title == mark.title ? .committed(gtid) : .untraceable
        }
        return nil
    }
}
