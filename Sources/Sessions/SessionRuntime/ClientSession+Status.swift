import ClusterModel
package import MySQLProtocol
import TextProtocol

extension ClientSession {
    /// Called when the session begins or is reset. A slave sends the state of the sessions that it forwards, so they have no default.
    func beginWithServerAutocommit() { initialAutocommit.isPendingOff = local.keepsConnection && !tellsHold && !service.defaults.autocommit }

    func switchAutocommitOff() {
        switch service.role {
        case .master: local.switchAutocommitOff(after: forwarded?.settings ?? [])
        case .slave: forwardedSession().isAutocommitOff = true
        }
    }

    /// The status flags for a reply.
    ///
    /// - Parameter reported: the flags that a database sent with it; nil if the node made the reply itself.
    package func status(reported: ServerStatus?) -> ServerStatus {
        if let reported { return initialAutocommit.isPendingOff ? reported.subtracting(.autocommit) : reported }
        let hold = local.hold.union(forwarded?.hold ?? [])
        let isOff =
            initialAutocommit.isPendingOff || hold.contains(.autocommitOff) || forwarded?.isAutocommitOff == true
            || local.along?.switchesAutocommitOff == true
        return lexicalMode.status.union(isOff ? [] : .autocommit).union(hold.contains(.transaction) ? .inTransaction : [])
    }
}
