import ClusterModel

/// A file that stores one position on two identical lines, so that corruption cannot yield another position. A single
/// line is also accepted.
enum PositionFile {
    private static let bytesMax = 256

    static func write(_ path: String, _ position: Position) throws(MariaDBServerError) {
        try System.writeOwnerOnlyFile(path, "\(position)\n\(position)\n")
    }

    /// Throws if the file is unreadable or malformed.
    static func read(_ path: String) throws(MariaDBServerError) -> Position {
        let text = String(decoding: System.read(path, bytesMax: bytesMax) ?? [], as: UTF8.self)
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        guard lines.last == "", (2...3).contains(lines.count), Set(lines.dropLast()).count == 1,
            let gtid = GTID(lines[0])
        else {
            throw .snapshotUnusable("\(path) is damaged: it holds no position")
        }
        return Position(gtid)
    }
}
