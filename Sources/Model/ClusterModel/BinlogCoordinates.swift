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
}
