import ClusterModel
import EventLoop
import MariaDBConnector
import NodeCore
import StatementGate
import Telemetry
import TextProtocol

/// Statements on this node's own database.
extension ClientSession {
    func runHere(_ sql: [UInt8], _ what: Classification, succeeded: (() -> Void)? = nil) {
        if isKilled(what) { return answer(.interrupted) }
        if let error = service.node.notReady {
            // How far it is by now, the node knows.
            if !attemptAgain(sql) {
                service.ask {
                    $1($0.notReady)
                } done: { [self] in
                    refuse(what, $0 ?? error)
                }
            }
            return
        }
        let form = form
        // Nothing is done yet.
        let what = form.isPreparation ? Classification.effectless : what
        let identity: Identity?
        do throws(ReplyError) { identity = try local.admit(id, what) } catch {
            awaited = nil
            return answer(error)
        }
        (lastWasForwarded, replies.run.isForwarded) = (false, false)
        // Strong, until it is answered: a weak reference would slow down every use of the session.
        var statement = LocalStatement(sql, what, identity) { [self] success in
            if success {
                if !form.isPreparation { succeeded?() }
                rememberSetting(sql, what)
            } else {
                noteLocalLoss(under: what)
            }
            if success || local.isIdentified || !what.begins && !local.inTransaction { awaited = nil }
            finishRequest()
        }
        statement.form = form
        statement.ofUnknownTable = ownTablesOnly
        ownTablesOnly = nil
        let roleChanges = service.node.roleChanges
        // A slave that was one all the while would only be refused again.
        statement.again = { [self] in (service.role == .master || service.node.roleChanges != roleChanges) && attemptAgain(sql, isRefusedHere: true) }
        local.run(statement)
    }
}

extension Classification {
    /// Of what changes nothing, whatever the statement is: to have it prepared, or to fetch its rows.
    static let effectless: Classification = {
        var what = Classification()
        (what.classes, what.statementCount) = (StatementClasses(.read), 1)
        return what
    }()
}
