import ClusterModel
import MariaDBConnector
import TextProtocol

/// Rows that a client fetches by and by: the cursor is in the connection that ran the statement.
extension ClientSession {
    func fetch(_ cursor: StatementCursor) {
        if local.hold.contains(.cursors), local.pinned?.hasCursor(cursor.statement) ?? false { return runHere([], .effectless) }
        guard service.role == .slave, forwarded?.hold.contains(.cursors) ?? false else {
            return answer(DatabaseError.noCursor(cursor.statement).reply)
        }
        forward([], .effectless)
    }

    func closeCursor(_ statement: UInt32) {
        if let pinned = local.pinned, pinned.hasCursor(statement) {
            pinned.closeCursor(statement)
            return answer([])
        }
        guard service.role == .slave, let forwarded, forwarded.hold.contains(.cursors) else { return answer([]) }
        forwarded.ask(.sql(ClientRequest.packed(closingCursor: statement), for: .statement), account: local.account) { [weak self] outcome in
            if case .replied = outcome { self?.finishRequest() } else { self?.answer([]) }
        }
    }
}
