import SystemIO

/// Keeps the objects that a restore has fetched, so that its repetition after a failure fetches only the others. The
/// objects stay encrypted, and are verified again when they are read.
package struct DownloadCache: Sendable {
    private let directory: String
    private let reserveBytes: Int

    /// - Parameter reserveBytes: nothing is kept while the disk has less than this free.
    package init(directory: String, reserveBytes: Int) {
        self.directory = directory
        self.reserveBytes = reserveBytes
    }

    private func path(_ name: String) -> String { directory + "/" + name.replacing("/", with: "+") }

    func object(_ name: String) -> [UInt8]? { try? FileIO.readAll(path(name), bytesMax: objectBytesMax) }

    func keep(_ object: [UInt8], as name: String) {
        guard let freeBytes = FileTree.freeBytes(in: directory), freeBytes > reserveBytes + object.count else { return }
        try? FileIO.write(object, toFile: path(name))
    }
}
