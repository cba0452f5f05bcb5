import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import PeerProtocol
import SessionMachine

/// On the master: encodes the replies of a forwarded session and sends them to the slave.
final class ForwardedReplies: ReplySink {
    private let channel: Channel
    private var packetSequenceNumber: UInt8 = 0
    private var isDetached: Bool = false

    init(_ channel: Channel) { self.channel = channel }

    /// Drops all further replies, because the connection now serves another session.
    func detach() { isDetached = true }

    var isFull: Bool { !isDetached && channel.isOutputFull }
    var isClientGone: Bool { isDetached || !channel.acceptsWrites }
    var writtenBytes: UInt64 { channel.totalBytesWritten }

    func send(_ part: ForwardedReply) {
        if !isDetached { channel.write { part.encode(sequence: &packetSequenceNumber, into: &$0) } }
    }

    func columns(_ columns: [ColumnDefinition]) {
        for index in columns.indices { send(.column(columns[index], isLast: index == columns.count - 1)) }
    }
    func row(_ row: borrowing ResultRow) { send(.row(row.payload)) }
    func rows(_ rows: RowPackets) { send(.rows(rows.bytes)) }
    func piece(_ piece: PayloadChunk) { send(.rowPiece(piece)) }
    func prepared(_ statement: PreparedStatement) { send(.prepared(statement)) }
    func wantsFile(_ name: [UInt8]) { send(.wantsFile(name)) }
    func progress(_ report: [UInt8]) { send(.progress(report)) }
    func ended(_ end: ResultEnd) { send(.ended(end)) }
    func failed(_ error: ReplyError) { send(.failed(error)) }
    func commandSucceeded(_ fields: [ReplyField]) { send(.done(fields)) }
}
