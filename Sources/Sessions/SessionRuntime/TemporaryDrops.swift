import ClusterModel
import NodeCore
import StatementGate
import TextProtocol

/// DROP TABLE of a session's own temporary tables, which a slave's clients may drop: they are on the master.
///
/// DROP TEMPORARY TABLE takes no other table whatever its name. So the statement runs as that, and where the server knows no such temporary table, the
/// client is told that a slave may not run DROP.
extension ClientSession {
    /// Runs the statement where it may mean such tables; false where the session has none.
    func dropsOwnTables(_ sql: [UInt8], _ read: Result<Classification, Unsorted>) -> Bool {
        guard let what = try? read.get(), let names = what.droppedTables else { return false }
        switch service.role {
        case .slave:
            guard !tellsHold, !local.inTransaction, forwarded?.mayHaveTemporaryTables ?? false else { return false }
            forward(sql, what)
        case .master:
            guard tellsHold, local.hold.mayHaveTemporaryTables, case .refuse(let refusal) = slaveVerdict(read) else { return false }
            ownTablesOnly = ReplyError(.dropRefused, "\(refusal.message); this session has no temporary table of that name")
            attempt(Array("DROP TEMPORARY TABLE ".utf8) + sql[names])
        }
        return true
    }

    private func slaveVerdict(_ read: Result<Classification, Unsorted>) -> GateDecision {
        decide(
            read, role: .slave, options: service.gateOptions(of: local.account, in: local.database), session: local.shape, master: service.masterWords
        )
    }
}

extension SessionHold {
    /// A procedure may have made one, too.
    var mayHaveTemporaryTables: Bool { !isDisjoint(with: [.temporaryTables, .assignedVariables]) }
}

extension ForwardedSession {
    var mayHaveTemporaryTables: Bool { hold.mayHaveTemporaryTables }
}
