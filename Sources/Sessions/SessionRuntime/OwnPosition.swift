import ClusterModel
import MariaDBConnector
import StatementGate
import TextProtocol

/// `SELECT @@last_gtid` of a driver: the node knows it, and need not keep the connection of the write for it.
extension ClientSession {
    private static let questions = ["SELECT @@LAST_GTID", "SELECT @@SESSION.LAST_GTID"]

    /// False: it asks for something else, or more.
    func tellsLastGTID(_ sql: [UInt8]) -> Bool {
        guard local.keepsConnection, form.isText, sql.count < 40, !sql.dropLast().contains(UInt8(ascii: ";")),
            let index = Self.questions.firstIndex(of: SQLText.firstWords(3, of: sql))
        else { return false }
        let last = max(Position(local.lastGTID), forwarded?.lastWrite ?? .start).gtid
        replies.table([index == 0 ? "@@last_gtid" : "@@session.last_gtid"], [[last.map { "\($0)" } ?? ""]])
        finishRequest()
        return true
    }
}
