import ClusterModel
import EventLoop
import MariaDBConnector
import NodeCore
import StatementGate
import TextProtocol

/// What a session kept on this node's database while the node had another role.
extension ClientSession {
    /// A statement succeeded on this node as master: what it set is set again wherever the session goes on.
    func rememberSetting(_ sql: [UInt8], _ what: Classification) {
        guard service.role == .master, !tellsHold, what.facts.contains(.setsSessionVariable) || what.transaction == .setCharacteristics else {
            return
        }
        let forwarded = forwardedSession()
        // That is seen by the connection.
        if what.setsAutocommitAlone(in: sql) { return }
        // What holds once may have been used up or not, and a prepared statement is gone with its connection.
        let canRemember = forwarded.canRemember && !what.setsOnce && !what.facts.contains(.executesPrepared)
        if canRemember { forwarded.remember(setting: sql, reading: nil) } else { local.hasUserVariables = true }
    }

    /// True when the session had something here that a change of master took: it must not go on as if it were still there.
    func losesState(under what: Classification) -> Bool {
        guard local.roleChanges != service.node.roleChanges else {
            if !tellsHold { local.surviveConnection(with: forwarded?.settings ?? []) }
            return false
        }
        local.roleChanges = service.node.roleChanges
        if service.role == .master, !tellsHold, let forwarded, forwarded.isAutocommitOff, local.pinned == nil || local.keepsSettingsAlone {
            // It was off on the master that was.
            forwarded.isAutocommitOff = false
            local.leave(with: forwarded.settings + [LostState.autocommitOff])
            return false
        }
        if service.role == .slave, !tellsHold, local.along?.switchesAutocommitOff ?? false {
            // The session had given its connection back. Its transactions run on the master from now on.
            local.along?.statements.removeAll { $0 == LostState.autocommitOff }
            forwardedSession().isAutocommitOff = true
        }
        guard local.pinned != nil || local.offices.locks != nil, local.running == nil else { return false }
        // The slave that passes a session on sets them again itself, once it is told that this is no master any more.
        if local.keepsSettingsAlone, tellsHold ? service.role == .slave : !(forwarded?.holdsState ?? true) {
            let isAutocommitOff = local.hold.contains(.autocommitOff)
            if service.role == .slave, !tellsHold { forwarded?.isAutocommitOff = isAutocommitOff }
            let isStillHere = service.role == .master && isAutocommitOff
            local.leave(with: (forwarded?.settings ?? []) + (isStillHere ? [LostState.autocommitOff] : []))
            return false
        }
        if let pinned = local.pinned { local.forget(pinned) }
        local.closeOffices()
        noteLoss(local.takeLost().union(forwarded?.dropState() ?? []), under: what, nil, isNotRun: true)
        forwarded?.forget()
        return true
    }

    /// Its transaction has only read, as far as can be known, and nobody went on with it for so long: it can be begun again.
    private func isForgottenReader(afterMs milliseconds: Int) -> Bool {
        isIdle && EventLoop.nowMs() - lastActiveMs >= milliseconds && !local.hasWritten && !(local.pinned?.isTainted ?? true)
    }

    /// What a change of master would break off here, by the server's number of its connection; nil: nothing. Readers that are forgotten are ended.
    fileprivate func openConnection(endingReadersAfterMs milliseconds: Int) -> UInt? {
        guard isOpen else { return nil }
        if isForgottenReader(afterMs: milliseconds) { local.endTransaction() }
        return isOpen ? (local.running ?? local.pinned)?.connectionID ?? 0 : nil
    }

    /// For a slave, which has its driver's settings: it connects again and repeats them, as after a change of master.
    static let settingsWanted = ReplyError(.notMaster, "the database has ended this session's idle connection; this was not run")

    static let stateOfRoleLost = ReplyError(
        .connectionLost,
        "the master changed, and the session's transaction and settings on this node are gone with its database connection; this was not run, begin again"
    )
}

extension LocalSession {
    /// A transaction is open, and nobody has killed it.
    var inLiveTransaction: Bool { inTransaction && (running ?? pinned)?.isOpen ?? false }

    /// The server rolls it back; the session is told at its next statement.
    func endTransaction() { pinned?.close() }
}

extension ClientService {
    /// Sessions that write here, or have a transaction open, by the server's numbers of their connections.
    func openConnections(endingReadersAfterMs milliseconds: Int) -> [UInt] {
        sessions.values.compactMap { $0.openConnection(endingReadersAfterMs: milliseconds) }
    }
}
