import EventLoop

/// Kills statements that no client waits for any more. Uses a single connection, however many clients disconnect at once.
///
/// It uses KILL SOFT, which ends everything except a commit that is waiting for replication to other nodes.
/// A hard KILL would let such a commit complete.
final class QueryKiller {
    private static let waitingMax = 10_000
    private static let retryMs = 500
    private static let attemptsMax = 20

    private let loop: EventLoop
    private var target: DatabaseTarget?
    private var waiting: [UInt] = []
    private var opening: ConnectAttempt?
    private var connection: MariaDBConnection?
    private var attempts = 0
    private var retry: TimerID?

    init(_ loop: EventLoop) { self.loop = loop }

    /// Sets the target. If the server changes, pending kills are dropped, because the same IDs mean other connections on the new server.
    func use(_ target: DatabaseTarget?) {
        let isSame = target != nil && target?.endpoint == self.target?.endpoint
        self.target = target
        if isSame { return }
        waiting = []
        attempts = 0
        loop.cancel(retry)
        retry = nil
        opening?.cancel()
        opening = nil
        connection?.close()
        connection = nil
    }

    func kill(_ connectionID: UInt) {
        guard target != nil, waiting.count < Self.waitingMax else { return }
        waiting.append(connectionID)
        begin()
    }

    private func begin() {
        guard let target, opening == nil, connection == nil, retry == nil else { return }
        // The callback can run synchronously, in which case the finished attempt must not be stored.
        var isOver = false
        let opening = MariaDBConnection.open(loop, target, for: self) { this, result in
            isOver = true
            this.opened(result)
        }
        if !isOver { self.opening = opening }
    }

    private func opened(_ result: Result<MariaDBConnection, DatabaseError>) {
        opening = nil
        switch result {
        case .success(let connection):
            attempts = 0
            self.connection = connection
            next(on: connection)
        case .failure:
            attempts += 1
            // Give up. The statements then end at their own timeout.
            guard attempts < Self.attemptsMax else {
                (waiting, attempts) = ([], 0)
                return
            }
            retry = loop.after(milliseconds: Self.retryMs) { [weak self] in
                self?.retry = nil
                self?.begin()
            }
        }
    }

    private func next(on connection: MariaDBConnection) {
        guard !waiting.isEmpty else {
            self.connection = nil
            return connection.close()
        }
        connection.query("KILL SOFT \(waiting.removeFirst())") { [weak self, unowned connection] _ in
            guard let self, self.connection === connection else { return }
            if connection.isOpen { return self.next(on: connection) }
            self.connection = nil
            if !self.waiting.isEmpty { self.begin() }
        }
    }
}
