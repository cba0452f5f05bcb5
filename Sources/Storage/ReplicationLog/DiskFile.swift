import SystemIO

/// File operations that throw `JournalProblem`.
package enum DiskFile {
    package static func write(_ bytes: [UInt8], to descriptor: Int32, at offset: Int, _ path: @autoclosure () -> String)
        throws(JournalProblem)
    {
        do throws(SystemError) { try FileIO.write(bytes, to: descriptor, at: offset) } catch {
            throw .system(path(), error)
        }
    }

    /// Returns fewer than `count` bytes at the end of the file.
    package static func read(_ descriptor: Int32, _ path: String, from offset: Int, count: Int) throws(JournalProblem)
        -> [UInt8]
    {
        do throws(SystemError) { return try FileIO.read(descriptor, from: offset, count: count) } catch {
            throw .system(path, error)
        }
    }

    static func syncDirectory(_ directory: String) throws(JournalProblem) {
        do throws(SystemError) { try FileIO.syncDirectory(directory) } catch { throw .system(directory, error) }
    }

    /// Returns the names in a directory, except those that begin with a dot.
    package static func names(in directory: String) throws(JournalProblem) -> [String] {
        do throws(SystemError) { return try FileIO.entryNames(in: directory).filter { !$0.hasPrefix(".") } } catch {
            throw .system(directory, error)
        }
    }
}
