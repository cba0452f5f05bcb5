import BinlogFormat
import ClusterModel
import NodeCore

/// `ddbnode.outcomes`: the ids of transactions that are committed. A row is written by the transaction itself, so it is there, on every node, exactly
/// when that is.
package enum OutcomeTable {
    /// `nowMs`: of the cluster's `ClusterUptimeClock`.
    static func insert(_ id: TransactionID, nowMs: UInt64) -> String {
        "INSERT INTO ddbnode.outcomes (id, at_ms) VALUES ('\(id)', \(nowMs))"
    }

    static func find(_ id: TransactionID) -> String { "SELECT gtid FROM ddbnode.outcomes WHERE id='\(id)'" }

    /// Nobody knows a transaction's GTID while it is open, so it is told afterwards.
    static func store(_ outcomes: [OutcomeCache.Entry]) -> String {
        let cases = outcomes.map { "WHEN '\($0.id)' THEN '\($0.gtid)'" }.joined(separator: " ")
        let ids = outcomes.map { "'\($0.id)'" }.joined(separator: ",")
        return "UPDATE ddbnode.outcomes SET gtid = CASE id \(cases) END WHERE id IN (\(ids)) AND gtid IS NULL"
    }

    /// Where there is a GTID the node wrote, so that the time is its own. Without any such row there is no older one that another's time could end.
    static let latest = """
        SELECT COALESCE((SELECT at_ms FROM ddbnode.outcomes FORCE INDEX (at_ms) WHERE gtid IS NOT NULL ORDER BY at_ms DESC LIMIT 1), \
        (SELECT MAX(at_ms) FROM ddbnode.outcomes)) AS latest
        """

    /// `end`: what is later was not written by a node.
    static func expire(before ms: UInt64, after end: UInt64, rowsMax: Int) -> String {
        "DELETE FROM ddbnode.outcomes WHERE at_ms < \(ms) OR at_ms > \(end) ORDER BY at_ms LIMIT \(rowsMax) RETURNING id"
    }

    /// ER_NO_SUCH_TABLE, ER_BAD_DB_ERROR
    static let missing: Set<UInt32> = [1146, 1049]
    /// ER_DUP_ENTRY
    static let duplicate: UInt32 = 1062

}
