import ClusterModel
import Glibc
package import SystemIO

/// An empty file that gives a server's next binlog file its number. At its start and after RESET MASTER, the server
/// continues after the highest number in its directory.
///
/// A database keeps counting up, so that a reader's former coordinates never name a new file. See `BinlogNumbers`.
package struct BinlogPlaceholder: Sendable {
    /// No real file has eleven digits.
    private static let prefix: String = "binlog.0", nameLength: Int = 18

    private let path: String

    package init(in directory: String) throws(SystemError) {
        let names: [String] = try FileIO.entryNames(in: directory)
        let highest: Int = names.compactMap(BinlogNumbers.number).max() ?? 0
        let number: Int = highest >= BinlogNumbers.first.lowerBound ? highest : .random(in: BinlogNumbers.first)
        path = "\(directory)/\(Self.prefix)\(number)"
        guard mknod(path, S_IFREG | 0o600, 0) == 0 || errno == EEXIST else { throw SystemError("mknod \(path)") }
        // A crash may have left one.
        for name in names where name.hasPrefix(Self.prefix) && name.count == Self.nameLength && !path.hasSuffix(name) {
            unlink("\(directory)/\(name)")
        }
    }

    /// Call this once the server has created its file.
    package func remove() { unlink(path) }
}
