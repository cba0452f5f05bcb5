import Glibc
import SystemIO

/// Preserves the binlog of a database that is about to be replaced. It may hold transactions that only this node had.
package enum SavedBinlog {
    /// Few are kept, because each may be as large as a complete binlog.
    private static let savedBinlogsMax = 3

    /// Hard-links the binlog files into the subdirectory `name` of `directory` and returns its path. The database must
    /// be down.
    package static func hardLinkFiles(of database: String, in directory: String, as name: String) throws(JournalProblem)
        -> String
    {
        let folder = "\(directory)/\(name)"
        for path in [directory, folder] where mkdir(path, 0o700) != 0 && errno != EEXIST {
            throw .system(path, SystemError("mkdir"))
        }
        for file in try DiskFile.names(in: database)
        where file.hasPrefix("binlog.") && file.dropFirst(7).allSatisfy(\.isNumber) {
            guard link("\(database)/\(file)", "\(folder)/\(file)") == 0 || errno == EEXIST else {
                throw .system(file, SystemError("link"))
            }
        }
        let folders = try DiskFile.names(in: directory).filter { $0.hasPrefix("replaced-") }.sorted()
        for old in folders.dropLast(savedBinlogsMax).map({ "\(directory)/\($0)" }) {
            for file in try DiskFile.names(in: old) { unlink("\(old)/\(file)") }
            rmdir(old)
        }
        return folder
    }
}
