import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import SessionRuntime
import TextProtocol

/// Writes replies as lines of text or JSON.
final class TextReplies: ReplySink {
    private let channel: Channel
    var writer = ReplyWriter()
    private var rowsWriter: RowsWriter?
    /// Whether the client has received only part of a row.
    private var isWithinRow = false
    private var columnCount = 0
    private var rowParser = StreamingRowParser(count: 0)

    init(_ channel: Channel) { self.channel = channel }

    var isFull: Bool { channel.isOutputFull }
    var isClientGone: Bool { !channel.acceptsWrites }
    var writtenBytes: UInt64 { channel.totalBytesWritten }

    func columns(_ columns: [ColumnDefinition]) {
        columnCount = columns.count
        channel.write {
            rowsWriter = writer.beginRows(columns.map { Column(slice: $0.name, type: $0.replyType) }, into: &$0)
        }
    }

    func row(_ row: borrowing ResultRow) {
        let row = copy row
        // `rowsWriter` is moved into a local variable while it is mutated, to avoid overlapping access to this object.
        guard var writer = rowsWriter else { return }
        rowsWriter = nil
        channel.write { out in
            writer.beginRow(into: &out)
            row.forEachField { writer.field($0, into: &out) }
            writer.endRow(into: &out)
            rowsWriter = writer
        }
    }

    func piece(_ piece: PayloadChunk) {
        if piece.isFirst { rowParser = StreamingRowParser(count: columnCount) }
        let isSound = rowParser.parse(piece.bytes) { writeRowPart($0) }
        if !isSound || piece.isLast && !rowParser.isComplete { channel.closeWhenSent() }
    }

    private func writeRowPart(_ part: RowPart) {
        guard var writer = rowsWriter else { return }
        rowsWriter = nil
        channel.write { out in
            if !isWithinRow { writer.beginRow(into: &out) }
            isWithinRow = true
            switch part {
            case .null: writer.field(nil, into: &out)
            case .value: writer.beginField(into: &out)
            case .bytes(let bytes): writer.appendFieldChunk(bytes, into: &out)
            case .valueEnds: writer.endField(into: &out)
            case .rowEnds:
                writer.endRow(into: &out)
                isWithinRow = false
            }
            rowsWriter = writer
        }
    }

    func ended(_ end: ResultEnd) {
        guard let rowsWriter else { return channel.write { writer.writeOK(end, into: &$0) } }
        self.rowsWriter = nil
        channel.write {
            rowsWriter.end(warnings: end.warningCount, gtid: end.position, more: end.hasMoreResults, into: &$0)
        }
    }

    func failed(_ error: ReplyError) {
        // The client would read an error as part of the unfinished row.
        if isWithinRow { return channel.closeWhenSent() }
        let rows = rowsWriter
        self.rowsWriter = nil
        channel.write {
            if let rows { rows.endWithError(error, into: &$0) } else { writer.writeError(error, into: &$0) }
        }
    }

    func commandSucceeded(_ fields: [ReplyField]) { channel.write { writer.writeOK(fields, into: &$0) } }
}
