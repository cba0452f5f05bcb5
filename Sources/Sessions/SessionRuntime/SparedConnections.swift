import EventLoop
import MariaDBConnector
import NodeCore
import TextProtocol

/// Connections that sessions keep for their settings or warnings alone, and can do without: drivers set a few things at their beginning, and are idle most of the time.
extension ClientService {
    func spareConnectionLater() {
        guard !isSparing else { return }
        isSparing = true
        // Not from within the pool's own work.
        loop.after(milliseconds: 0) { [weak self] in
            self?.isSparing = false
            self?.spareConnection()
        }
    }

    /// Takes it from whoever has asked nothing for longest.
    private func spareConnection() {
        guard pool.isLacking else { return }
        sessions.values.filter(\.canSpareConnection).min { $0.lastActiveMs < $1.lastActiveMs }?.spareConnection()
    }
}

extension ClientSession {
    fileprivate var canSpareConnection: Bool {
        isIdle && local.running == nil && (local.withMessages != nil || local.pinned != nil && local.keepsSettingsAlone && lost == nil)
    }

    /// Its settings are made again where it goes on.
    fileprivate func spareConnection() {
        if local.withMessages != nil { return local.letGoOfMessages() }
        let isAutocommitOff = local.hold.contains(.autocommitOff)
        local.leave(with: (forwarded?.settings ?? []) + (isAutocommitOff ? [LostState.autocommitOff] : []))
    }
}
