package import ClusterModel
package import MariaDBConnector
import MySQLProtocol

/// Receives a session's replies for its client. Each front end implements this to encode the replies in its own
/// protocol.
package protocol ReplySink: ResultSink<ReplyError> {
    func commandSucceeded(_ fields: [ReplyField])
    var isClientGone: Bool { get }
    /// The total size of all replies so far.
    var writtenBytes: UInt64 { get }
}

extension ReplySink {
    /// Writes a result set that the node itself has built. A nil value is NULL.
    package func writeTable(_ columns: [String], _ rows: [[String?]], position: Position? = nil) {
        self.columns(columns.map { ColumnDefinition(text: $0) })
        for row in rows {
            RowFields.payload(of: row.map { $0.map { Array($0.utf8) } }).withUnsafeBytes {
                self.row(ResultRow(payload: $0))
            }
        }
        ended(ResultEnd(position: position))
    }
}

/// Discards the reply to a statement that the node runs for itself, and keeps only its error.
final class DiscardedReplies: ReplySink {
    private(set) var error: ReplyError?
    let isClientGone = false
    let writtenBytes: UInt64 = 0

    func ended(_ end: ResultEnd) {}
    func failed(_ error: ReplyError) { self.error = error }
    func commandSucceeded(_ fields: [ReplyField]) {}
}
