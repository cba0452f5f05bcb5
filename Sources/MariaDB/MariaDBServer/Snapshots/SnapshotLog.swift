import ClusterModel
import SystemIO

/// Parses the output of mariadb-backup.
enum SnapshotLog {
    /// Throws unless the program exited successfully and logged its completion.
    static func verifyCompleted(_ log: ServerLog, program: String, exit: ProcessExit) throws(MariaDBServerError) {
        guard exit.isSuccess, log.lastLinesUnredacted().contains(where: { $0.hasSuffix("completed OK!") }) else {
            throw .snapshotFailed(program: program, how: "\(exit)", lastLogLines: log.lastLines())
        }
    }

    /// Parses the position from the line `… GTID of the last change '0-1-5'`. Returns nil if there is no such line.
    static func position(_ log: ServerLog) -> Position? {
        let marker = "GTID of the last change '"
        for line in log.lastLinesUnredacted().reversed() {
            guard let start = line.firstRange(of: marker)?.upperBound else { continue }
            return position(list: line[start...].prefix { $0 != "'" })
        }
        return nil
    }

    /// Parses mariadb-backup's binlog info file, whose tab-separated fields are file, offset and GTIDs.
    static func position(info text: String) -> Position? {
        let fields = text.split(separator: "\n", omittingEmptySubsequences: false).first?.split(separator: "\t") ?? []
        return fields.count > 2 ? position(list: fields[2]) : nil
    }

    /// Returns nil for the empty start position, because a database without transactions needs no snapshot.
    private static func position(list: Substring) -> Position? {
        Position(list: list).flatMap { $0 == .start ? nil : $0 }
    }
}
