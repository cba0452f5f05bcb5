import EventLoop

/// Kills statements that no client waits for any more. Uses a single connection, however many clients disconnect at
/// once.
///
/// It uses KILL SOFT, which ends everything except a commit that is waiting for replication to other nodes.
/// A hard KILL would let such a commit complete.
final class QueryKiller {
    private static let pendingKillsMax = 10_000
    private static let retryMs = 500
    private static let attemptsMax = 20

    private let loop: EventLoop
    private var target: DatabaseTarget?
    private var pendingConnectionIDs: [UInt] = []
    private var connectAttempt: ConnectAttempt?
    private var connection: MariaDBConnection?
    private var failedConnectCount = 0
    private var retryTimer: TimerID?

    init(_ loop: EventLoop) { self.loop = loop }

    /// Sets the target. If the server changes, pending kills are dropped, because the same IDs mean other connections
    /// on the new server.
    func setTarget(_ target: DatabaseTarget?) {
        let isSame = target != nil && target?.endpoint == self.target?.endpoint
        self.target = target
        if isSame { return }
        pendingConnectionIDs = []
        failedConnectCount = 0
        loop.cancel(retryTimer)
        retryTimer = nil
        connectAttempt?.cancel()
        connectAttempt = nil
        connection?.close()
        connection = nil
    }

    func kill(_ connectionID: UInt) {
        guard target != nil, pendingConnectionIDs.count < Self.pendingKillsMax else { return }
        pendingConnectionIDs.append(connectionID)
        connectIfNeeded()
    }

    private func connectIfNeeded() {
        guard let target, connectAttempt == nil, connection == nil, retryTimer == nil else { return }
        // The callback can run synchronously, in which case the finished attempt must not be stored.
        var isOver = false
        let opening = MariaDBConnection.open(loop, target, for: self) { this, result in
            isOver = true
            this.handleConnectResult(result)
        }
        if !isOver { self.connectAttempt = opening }
    }

    private func handleConnectResult(_ result: Result<MariaDBConnection, DatabaseError>) {
        connectAttempt = nil
        switch result {
        case .success(let connection):
            failedConnectCount = 0
            self.connection = connection
            sendNextKill(on: connection)
        case .failure:
            failedConnectCount += 1
            // Give up. The statements then end at their own timeout.
            guard failedConnectCount < Self.attemptsMax else {
                pendingConnectionIDs = []
                failedConnectCount = 0
                return
            }
            retryTimer = loop.after(milliseconds: Self.retryMs) { [weak self] in
                self?.retryTimer = nil
                self?.connectIfNeeded()
            }
        }
    }

    private func sendNextKill(on connection: MariaDBConnection) {
        guard !pendingConnectionIDs.isEmpty else {
            self.connection = nil
            return connection.close()
        }
        connection.query("KILL SOFT \(pendingConnectionIDs.removeFirst())") { [weak self, unowned connection] _ in
            guard let self, self.connection === connection else { return }
            if connection.isOpen { return self.sendNextKill(on: connection) }
            self.connection = nil
            if !self.pendingConnectionIDs.isEmpty { self.connectIfNeeded() }
        }
    }
}
