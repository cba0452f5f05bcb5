package import BinlogFormat
package import ClusterModel
import Glibc
package import SystemIO

/// An error in a journal's files, or in a binlog that is being imported.
package enum JournalProblem: Error, Sendable, CustomStringConvertible {
    case system(String, SystemError)
    case damaged(file: String, JournalFault)
    case notContiguous
    /// The file that stores an empty journal's start position is invalid.
    case badStartFile(file: String, String)
    /// The journal does not contain the requested truncation point.
    case positionNotInJournal(Position, after: Position, last: Position)
    /// The database's directory holds no list of binlog files, or an empty one.
    case noBinlog(directory: String)
    /// The recovery checkpoint names a file that is not in the list.
    case checkpointMissing(file: String, named: String)
    case noGTIDListInHeader(file: String)
    case readFailed(JournalReadProblem)
    case notInBinlog(directory: String, Position)
    case otherDomain(file: String, GTID)
    case goesBackwards(file: String, GTID, after: Position)

    package var description: String {
        switch self {
        case .system(let file, let error) where error.code == ENOSPC || error.code == EDQUOT:
            "the disk is full: \(file) could not be written (\(error)); free space on it, the node resumes by itself"
        case .system(let file, let error): "\(file): \(error)"
        case .damaged(let file, let fault): "\(file) is damaged \(fault)"
        case .notContiguous: "the journal's files are not contiguous"
        case .badStartFile(let file, let why):
            "\(file) is damaged: \(why)"
        case .positionNotInJournal(let position, let after, let last):
            """
            the journal can't be truncated after \(position): it holds what comes after \(after) up to \(last), and \
            not that
            """
        case .noBinlog(let directory): "\(directory) holds no binlog: binlog.index is missing or empty"
        case .checkpointMissing(let file, let named):
            "\(file) says that recovery begins at \(named), which binlog.index does not name"
        case .notInBinlog(let directory, let position):
            "the binlog in \(directory) does not hold what it should up to \(position)"
        case .readFailed(let problem): problem.description
        case .noGTIDListInHeader(let file): "\(file) has no GTID list in its header"
        case .otherDomain(let file, let gtid):
            "transaction \(gtid) in \(file) is not of domain 0: a master's database must keep gtid_domain_id=0"
        case .goesBackwards(let file, let gtid, let after):
            "transaction \(gtid) in \(file) came after \(after): the binlog goes backwards"
        }
    }
}
