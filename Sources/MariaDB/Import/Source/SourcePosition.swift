import BlockingClient
import ClusterModel

/// A position in the source's binlog. It is a file and an offset, because those are one sequence even with several GTID
/// domains or Galera.
struct SourcePosition: Comparable, CustomStringConvertible, Sendable {
    var file: String
    var offset: UInt32

    init(file: String, offset: UInt32) {
        self.file = file
        self.offset = offset
    }

    init?(_ text: String) {
        guard let colon = text.lastIndex(of: ":"), let offset = UInt32(text[colon...].dropFirst()) else { return nil }
        self.init(file: String(text[..<colon]), offset: offset)
    }

    /// Reads the current end of a MariaDB server's binlog.
    init(endOf source: BlockingConnection) throws(OperationFailure) {
        var row: RowReader = RowReader(try source.textRows("SHOW MASTER STATUS").first ?? [])
        guard let file = row.optionalText(), let offset: UInt32 = row.number() else {
            throw OperationFailure("the source writes no binlog; ddbnode import check shows how to turn it on")
        }
        self.init(file: file, offset: offset)
    }

    var description: String { "\(file):\(offset)" }

    private var fileNumber: Int { file.split(separator: ".").last.flatMap { Int($0) } ?? 0 }

    static func < (left: Self, right: Self) -> Bool {
        (left.fileNumber, left.offset) < (right.fileNumber, right.offset)
    }
}
