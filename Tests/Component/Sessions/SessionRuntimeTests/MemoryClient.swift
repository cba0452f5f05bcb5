import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import TextProtocol

@testable import SessionRuntime

/// A client without socket or text: a test gives it requests, and reads what came of them.
@LoopActor final class MemoryClient: FrontEnd, ReplySink {
    /// The reply to one request.
    struct Reply {
        var columns: [ColumnDefinition] = []
        var rows: [[String?]] = []
        var end = ResultEnd()
        var fields: [ReplyField] = []
        var error: ReplyError?

        var code: String? {
            switch error?.code {
            case .node(let word)?: word.rawValue
            case .database(let number)?: "\(number)"
            case nil: nil
            }
        }
    }

    private var requests: [ClientRequest] = []
    private var reply = Reply()
    private(set) var replies: [Reply] = []
    private(set) var isClosed = false
    private var session: ClientSession?
    /// Asks for a pause after so many rows, until it is 0 again.
    var rowsMax = 0
    private(set) var pieces = 0

    nonisolated init() {}

    func connect(to service: ClientService) {
        let new = service.newSession(self, self)
        session = new
        service.serve(new)
    }

    // MARK: The test's side

    /// Sends them at once.
    func send(_ new: ClientRequest...) {
        requests += new
        session?.received(isInStep: true)
    }

    func read() {
        rowsMax = 0
        session?.sendBufferDrained()
    }

    func leave() {
        isClosed = true
        let session = session
        self.session = nil
        session?.connectionEnded()
    }

    // MARK: Requests

    func nextRequest(bytesMax: Int) -> ClientRequest? { requests.isEmpty ? nil : requests.removeFirst() }
    func requestAtEndOfInput() -> ClientRequest? { nil }
    var unreadBytes: Int { 0 }
    func dropIncompleteRequest() -> Bool { false }
    func perform(_ command: Command) { session?.answer(ReplyError(.badRequest, "not here")) }
    func pauseReading() {}
    func resumeReading() {}
    var host: PeerHost { PeerHost(bytes: [127, 0, 0, 1]) }
    var remoteAddress: String? { nil }
    var transport: (any Transport)? { nil }
    var repliesUnreadSinceMs: Int? { nil }
    func closeWhenSent() { leave() }
    func close() { leave() }

    // MARK: Replies

    var isFull: Bool { rowsMax > 0 && reply.rows.count >= rowsMax }
    var isClientGone: Bool { isClosed }
    var writtenBytes: UInt64 { 0 }

    private func finishReply() {
        replies.append(reply)
        reply = Reply()
    }

    func columns(_ columns: [ColumnDefinition]) { reply.columns = columns }

    func row(_ row: borrowing ResultRow) {
        var fields: [String?] = []
        row.forEachField { fields.append($0.map { String(decoding: $0, as: UTF8.self) }) }
        reply.rows.append(fields)
    }

    func piece(_ piece: PayloadChunk) { pieces += 1 }

    func ended(_ end: ResultEnd) {
        reply.end = end
        if !end.hasMoreResults { finishReply() }
    }

    func failed(_ error: ReplyError) {
        reply.error = error
        finishReply()
    }

    func commandSucceeded(_ fields: [ReplyField]) {
        reply.fields = fields
        finishReply()
    }
}
