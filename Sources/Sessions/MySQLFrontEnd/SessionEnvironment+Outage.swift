import ClusterModel
import NodeConfig
import NodeCore
import NodeLogging
import SessionRuntime

extension SessionEnvironment {
    /// Returns whether a driver must lose its connection instead of getting this error, and then logs the reason.
    ///
    /// Applications take 1205, 1213 and 1927 for the answer of a working server, and may exit or drop their data.
    func disconnects(_ session: ClientSession? = nil, insteadOf error: ReplyError) -> Bool {
        guard settings.failover.whenUnavailable == .disconnect, case .node(let code) = error.code else { return false }
        let hasMaster: Bool = node.masterAddress != nil && node.notReadyError == nil
        guard
            error.isRolledBack
                ? !hasMaster : [.masterUnreachable, .notReady].contains(code) || MySQLError(error).endsConnection
        else {
            return false
        }
        if let session {
            session.recordDisconnection(with: error)
        } else {
            log.notice("a client was disconnected, because no master could serve it", ["why": error.codeAndMessage])
        }
        return true
    }
}
