import EventLoop
import MariaDBConnector
import MySQLProtocol
import SessionRuntime
import TextProtocol

/// The client of a session for one request, by which HTTP has the logins, rights and record of the other protocols. It says commands alone, never SQL.
final class HTTPSession: FrontEnd, ReplySink {
    let remoteAddress: String?
    private let channel: Channel
    /// Nil once it has ended.
    private(set) var core: ClientSession?
    private var command: Command?
    private var heard: ((Result<[ReplyField], ReplyError>) -> Void)?

    init(_ service: ClientService, _ channel: Channel) {
        (self.channel, remoteAddress) = (channel, PeerHost.remoteAddress(of: channel.descriptor))
        core = service.newSession(self, self)
    }

    /// One at a time, and none that is answered by a table.
    func run(_ command: Command, done: @escaping (Result<[ReplyField], ReplyError>) -> Void) {
        (self.command, heard) = (command, done)
        core?.received(isInStep: true)
    }

    func end() {
        heard = nil
        core.take()?.ended()
    }

    // MARK: Requests

    func nextRequest(bytesMax: Int) -> ClientRequest? { command.take().map { .command($0) } }
    func lastRequest() -> ClientRequest? { nil }
    var unreadBytes: Int { 0 }
    func dropUnfinished() -> Bool { false }
    func perform(_ command: Command) { core?.answer(ReplyError(.badRequest, "this can't be asked for here")) }
    func pauseReading() {}
    func resumeReading() {}
    var host: PeerHost { PeerHost(of: channel.descriptor) }
    var transport: (any Transport)? { channel.transport }
    var stuckSinceMs: Int? { nil }
    /// The connection is not the session's to end.
    func closeWhenSent() {}
    func close() {}

    // MARK: Replies

    func done(_ fields: [ReplyField]) { tell(.success(fields)) }
    func failed(_ error: ReplyError) { tell(.failure(error)) }

    /// Not from within the session's answer.
    private func tell(_ result: Result<[ReplyField], ReplyError>) { channel.loop.callback { [self] in heard.take()?(result) }.call() }

    func columns(_ columns: [ColumnDefinition]) {}
    func row(_ row: borrowing ResultRow) {}
    func piece(_ piece: PayloadPiece) {}
    func ended(_ end: ResultEnd) {}
    var isFull: Bool { false }
    var isOver: Bool { core == nil }
    var writtenBytes: UInt64 { 0 }
}
