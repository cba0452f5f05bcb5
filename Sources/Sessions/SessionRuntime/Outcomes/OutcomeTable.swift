import ClusterModel

/// The SQL for `ddbnode.outcomes`, the table of committed transaction IDs. Each transaction inserts its own row, so a
/// node has the row if and only if it has the transaction.
package enum OutcomeTable {
    private static let insertPrefix: String = "INSERT INTO ddbnode.outcomes (id, at_ms) VALUES"

    /// - Parameter nowMs: the time of the `ClusterUptimeClock`.
    static func insertSQL(_ id: TransactionID, nowMs: UInt64) -> String { "\(insertPrefix) ('\(id)', \(nowMs))" }

    /// Finds the statement of `insertSQL`, if the connection is running it.
    static func runningInsertSQL(connectionID: UInt) -> String {
        """
        SELECT query_id, state FROM information_schema.processlist WHERE id=\(connectionID) AND info LIKE \
        '\(insertPrefix)%'
        """
    }

    static func existingThreadsSQL(_ ids: [UInt]) -> String {
        "SELECT id FROM information_schema.processlist WHERE id IN (\(ids.map(String.init).joined(separator: ",")))"
    }

    static func selectGTIDSQL(_ id: TransactionID) -> String { "SELECT gtid FROM ddbnode.outcomes WHERE id='\(id)'" }

    /// A transaction's GTID is unknown until it commits, so it is added to the row afterwards.
    static func updateGTIDsSQL(_ outcomes: [OutcomeCache.Entry]) -> String {
        let cases = outcomes.map { "WHEN '\($0.id)' THEN '\($0.gtid)'" }.joined(separator: " ")
        let ids = outcomes.map { "'\($0.id)'" }.joined(separator: ",")
        return "UPDATE ddbnode.outcomes SET gtid = CASE id \(cases) END WHERE id IN (\(ids)) AND gtid IS NULL"
    }

    /// Finds a late stored time among a bounded number of rows: the newest ones, and the last ones of clients on each
    /// side of the nodes' own.
    ///
    /// Rows with a GTID are preferred, because a node updated them and their times can be trusted. A time that is too
    /// early only keeps rows longer.
    static let latestTimeSQL: String = {
        let namespace: String = TransactionID.automaticNamespace
        let samples: [String] = [
            "(at_ms) ORDER BY at_ms", "(PRIMARY) WHERE id < '\(namespace)' ORDER BY id",
            "(PRIMARY) WHERE id > '\(namespace)~' ORDER BY id",
        ].map {
            "(SELECT gtid, at_ms FROM ddbnode.outcomes FORCE INDEX \($0) DESC LIMIT 200)"
        }
        return
            """
            SELECT COALESCE(MAX(IF(gtid IS NULL, NULL, at_ms)), MAX(at_ms)) AS latest FROM \
            (\(samples.joined(separator: " UNION ALL "))) AS s
            """
    }()

    /// Deletes expired rows, and rows later than `end`, which no node can have written.
    /// The nodes' own IDs stay for their lifetime even if the retention time is shorter.
    static func deleteExpiredSQL(before ms: UInt64, after end: UInt64, nowMs: UInt64, rowsMax: Int) -> String {
        """
        DELETE FROM ddbnode.outcomes WHERE at_ms < \(ms) AND (id NOT LIKE '\(TransactionID.automaticNamespace)%' OR \
        at_ms + \(TransactionID.automaticLifetimeMs) < \(nowMs)) OR at_ms > \(end) ORDER BY at_ms LIMIT \(rowsMax) \
        RETURNING 1
        """
    }

    /// Deletes the nodes' own IDs. The time in the ID limits the scan, and the cluster's clock protects a row from a
    /// slave whose clock is behind.
    ///
    /// - Parameter isFormerTermOver: whether this master has served for their lifetime. A row that is ahead of its
    ///   clock is then that old.
    static func deleteAutomaticSQL(unixTimeMs: UInt64, uptimeMs: UInt64, isFormerTermOver: Bool, rowsMax: Int) -> String
    {
        let lifetime = UInt64(TransactionID.automaticLifetimeMs)
        let end = TransactionID.automaticPrefix(unixTimeMs: max(unixTimeMs, lifetime) - lifetime)
        return """
            DELETE FROM ddbnode.outcomes WHERE id > '\(TransactionID.automaticNamespace)' AND id < '\(end)' AND (at_ms \
            + \(lifetime) < \(uptimeMs) OR \(isFormerTermOver) AND at_ms > \(uptimeMs + lifetime)) ORDER BY id LIMIT \
            \(rowsMax) RETURNING 1
            """
    }

    /// A scan of the small table would wait for the rows of open transactions, and only this form takes an index hint.
    static func deleteSQL(_ ids: [TransactionID]) -> String {
        let list: String = ids.map(\.description).joined(separator: "','")
        return "DELETE ddbnode.outcomes FROM ddbnode.outcomes FORCE INDEX (PRIMARY) WHERE id IN ('\(list)')"
    }

    /// ER_DUP_ENTRY
    static let duplicateKeyErrorNumber: UInt32 = 1062

}
