/// Binlog coordinates: a file name and the offset just after an event in that file.
package struct BinlogCoordinates: Equatable, Sendable {
    /// The file name, without its directory.
    package let file: [UInt8]
    /// The byte offset from the start of the file.
    package let offset: UInt64

    package init(file: [UInt8], offset: UInt64) {
        self.file = file
        self.offset = offset
    }

    /// Whether these coordinates come before `other` in the same binlog. The number in a file's name may outgrow its
    /// six digits.
    package func precedes(_ other: BinlogCoordinates) -> Bool {
        if file == other.file { return offset < other.offset }
        return file.count == other.file.count
            ? file.lexicographicallyPrecedes(other.file) : file.count < other.file.count
    }
}
