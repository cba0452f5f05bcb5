/// The numbers in the names of a private database's binlog files.
///
/// Each database begins at a random one of a billion numbers. So a reader that comes with another node's file and
/// offset is told that there is no such file, instead of getting whatever this node has at that offset.
package enum BinlogNumbers {
    /// All have ten digits, because the server compares the names as texts. Its limit is 2,147,483,647.
    package static let first: Range<Int> = 1_000_000_000..<2_000_000_000

    package static func number(of name: String) -> Int? {
        name.hasPrefix("binlog.") ? Int(name.dropFirst("binlog.".count)) : nil
    }

    /// It is false for the files of release 0.4.0 and of an external database.
    package static func isUnique(_ name: String) -> Bool { number(of: name).map { $0 >= first.lowerBound } ?? false }
}
