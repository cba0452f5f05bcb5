import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// On the master: encodes the replies of a forwarded session and sends them to the slave.
final class ForwardedReplies: ReplySink {
    private let channel: Channel
    private var packetSequenceNumber: UInt8 = 0

    init(_ channel: Channel) { self.channel = channel }

    var isFull: Bool { channel.isOutputFull }
    var isClientGone: Bool { !channel.acceptsWrites }
    var writtenBytes: UInt64 { channel.totalBytesWritten }

    private func send(_ kind: ForwardedReply.Kind, _ payload: UnsafeRawBufferPointer) {
        channel.write { PacketWriter.frame(lead: kind.rawValue, payload, sequence: &packetSequenceNumber, into: &$0) }
    }

    private func send(_ kind: ForwardedReply.Kind, _ payload: [UInt8]) { payload.withUnsafeBytes { send(kind, $0) } }

    func columns(_ columns: [ColumnDefinition]) {
        for (index, column) in columns.enumerated() { send(index == columns.count - 1 ? .lastColumn : .column, column.payload) }
    }

    func row(_ row: borrowing ResultRow) { send(.row, row.payload) }

    func piece(_ piece: PayloadChunk) { send(.rowPiece, piece.forwardingBytes) }

    func prepared(_ statement: PreparedStatement) { send(.prepared, statement.forwardingBytes) }

    func wantsFile(_ name: [UInt8]) { send(.wantsFile, name) }

    func progress(_ report: [UInt8]) { send(.progress, report) }

    func ended(_ end: ResultEnd) { send(.ended, end.forwardingBytes) }

    func announce(_ result: ResultEnd) { send(.announcedResult, result.forwardingBytes) }
    func failed(_ error: ReplyError) { send(.failed, error.forwardingBytes) }

    func commandSucceeded(_ fields: [ReplyField]) { send(.done, fields.flatMap(\.forwardingBytes)) }

    /// Ends a reply with the state that the session now has on this node.
    func send(_ report: MasterSessionReport) { send(.sessionState, report.forwardingBytes) }

    func sendCarriedVariables(_ report: MasterSessionReport) { send(.carriedVariables, report.forwardingBytes) }
}
