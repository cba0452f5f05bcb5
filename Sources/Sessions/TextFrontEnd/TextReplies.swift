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
    private var rows: RowsWriter?
    /// Whether the client has received only part of a row.
    private var isWithinRow = false
    private var columnCount = 0
    private var parts = StreamingRowParser(count: 0)

    init(_ channel: Channel) { self.channel = channel }

    var isFull: Bool { channel.isFull }
    var isOver: Bool { !channel.acceptsWrites }
    var writtenBytes: UInt64 { channel.writtenTotal }

    func columns(_ columns: [ColumnDefinition]) {
        columnCount = columns.count
        channel.write { rows = writer.rows(columns.map { Column(slice: $0.name, type: $0.replyType) }, into: &$0) }
    }

    func row(_ row: borrowing ResultRow) {
        let row = copy row
        // `rowsWriter` is moved into a local variable while it is mutated, to avoid overlapping access to this object.
        guard var writer = rows else { return }
        rows = nil
        channel.write { out in
            writer.beginRow(into: &out)
            row.forEachField { writer.field($0, into: &out) }
            writer.endRow(into: &out)
            rows = writer
        }
    }

    func piece(_ piece: PayloadChunk) {
        if piece.isFirst { parts = StreamingRowParser(count: columnCount) }
        let isSound = parts.take(piece.bytes) { part($0) }
        if !isSound || piece.isLast && !parts.isWhole { channel.closeWhenSent() }
    }

    private func part(_ part: RowPart) {
        guard var writer = rows else { return }
        rows = nil
        channel.write { out in
            if !isWithinRow { writer.beginRow(into: &out) }
            isWithinRow = true
            switch part {
            case .null: writer.field(nil, into: &out)
            case .value: writer.beginField(into: &out)
            case .bytes(let bytes): writer.part(bytes, into: &out)
            case .valueEnds: writer.endField(into: &out)
            case .rowEnds:
                writer.endRow(into: &out)
                isWithinRow = false
            }
            rows = writer
        }
    }

    func ended(_ end: ResultEnd) {
        guard let rows else { return channel.write { writer.ok(end, into: &$0) } }
        self.rows = nil
        channel.write { rows.end(warnings: end.warnings, gtid: end.position, more: end.more, into: &$0) }
    }

    func failed(_ error: ReplyError) {
        // The client would read an error as part of the unfinished row.
        if isWithinRow { return channel.closeWhenSent() }
        let rows = rows
        self.rows = nil
        channel.write { if let rows { rows.failed(error, into: &$0) } else { writer.error(error, into: &$0) } }
    }

    func done(_ fields: [ReplyField]) { channel.write { writer.ok(fields, into: &$0) } }
}
