import SystemIO

/// What the journal's files are read and written with.
package enum DiskFile {
    package static func write(_ bytes: [UInt8], to descriptor: Int32, at offset: Int, _ path: String) throws(JournalProblem) {
        do throws(SystemError) { try FileIO.write(bytes, to: descriptor, at: offset) } catch { throw .system(path, error) }
    }

    /// Fewer bytes than `count` where the file ends.
    package static func read(_ descriptor: Int32, _ path: String, from offset: Int, count: Int) throws(JournalProblem) -> [UInt8] {
        do throws(SystemError) { return try FileIO.read(descriptor, from: offset, count: count) } catch { throw .system(path, error) }
    }

    static func syncDirectory(_ directory: String) throws(JournalProblem) {
        do throws(SystemError) { try FileIO.syncDirectory(directory) } catch { throw .system(directory, error) }
    }

    /// The names in a directory; those that begin with a dot left out.
    package static func names(in directory: String) throws(JournalProblem) -> [String] {
        do throws(SystemError) { return try FileIO.names(in: directory).filter { !$0.hasPrefix(".") } } catch { throw .system(directory, error) }
    }
}
