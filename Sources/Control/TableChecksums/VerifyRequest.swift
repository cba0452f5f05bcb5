/// A request from the node that coordinates a verification to a participant.
package enum VerifyRequest: Hashable, Codable, Sendable {
    /// List the cluster's nodes. Sent to the master, which learns of new members first.
    case listNodes
    /// Rotate the binlog file if it is large, so that a snapshot's position can be found quickly. Sent to the master.
    case prepareSnapshot
    /// List one page of the table and database names that follow `after`.
    case listTables(database: String?, table: String?, after: TableName?)
    /// Return the table's schema once the node has applied the sequence number `atLeast`. With 0, the node does not
    /// wait.
    case readSchema(TableName, atLeast: UInt64)
    /// Briefly pause applying after the transactions already passed to the database. Sent to a slave.
    case pauseApplying
    /// Open a consistent snapshot once the node has applied the sequence number `atLeast`. Sent to the master.
    case snapshot(atLeast: UInt64)
    /// Open a consistent snapshot at exactly the given sequence number, then resume applying. Sent to a paused slave.
    case snapshotAt(UInt64)
    case endSnapshot
    /// `findBoundary`, `checksum` and `listRows` must name the same table as the preceding `readSchema` request.
    case findBoundary(table: TableName, range: KeyRange, row: Int)
    case checksum(table: TableName, range: KeyRange)
    case listRows(table: TableName, range: KeyRange, rowsMax: Int)
    /// Replace the node's stored list of known differences.
    case storeDifferences(KnownDifferences)
    /// The first request of a scheduled verification. The node then keeps every read and pause short, and lets any
    /// other verification go first.
    case beginInBackground
    /// Record the result of an operator's verification of all tables. Sent to the master.
    case storeResult(summary: String, isComplete: Bool)
    /// Let `findBoundary` and `checksum` read the table's history too, until the next `readSchema`. Release 0.4.0 does
    /// not know this request, or the next.
    case includeHistory
    case definitions(DefinitionRequest)

    package var isWellFormed: Bool {
        if case .findBoundary(_, _, let row) = self { return row > 0 }
        if case .listRows(_, _, let rowsMax) = self { return (1...TableComparison.listedRowsMax).contains(rowsMax) }
        return true
    }
}

/// The reason that a verification request failed.
package enum VerifyError: Error, Hashable, Codable, Sendable {
    /// The table was altered after the snapshot was opened, or is locked by DDL. A new snapshot may succeed.
    case schemaChanged(String)
    /// The slave resumed applying before the snapshot was opened, or is already past the requested position.
    case positionMissed
    /// The slave did not reach the position in time.
    case catchUpTimedOut(String)
    /// The node is taking part in another verification.
    case busy
    /// A scheduled verification gave up a read that would have held the table's metadata lock for too long.
    case readTooLong
    case failed(String)
    /// The node is no longer reachable.
    case nodeLost(String)

    package static let unknownRequest: VerifyError = .failed("its release does not know that request")

    package var explanation: String {
        switch self {
        case .schemaChanged(let why): "its definition keeps changing (\(why))"
        case .positionMissed: "the node could not be held at one position"
        case .catchUpTimedOut(let explanation), .failed(let explanation), .nodeLost(let explanation): explanation
        case .readTooLong: "reading it takes too long for a scheduled verification; run ddbnode verify on it"
        case .busy: "another verification is reading this node"
        }
    }
}
