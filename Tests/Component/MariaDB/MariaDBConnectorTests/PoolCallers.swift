import EventLoop
import MariaDBConnector

/// What callers were given, in order.
@LoopActor final class PoolCallers {
    private(set) var order: [String] = []
    private(set) var connections: [String: MariaDBConnection] = [:]
    private(set) var errors: [String: PoolError] = [:]
    private(set) var tickets: [String: PoolTicket] = [:]

    nonisolated init() {}

    func ask(_ pool: ConnectionPool, _ name: String, _ account: DatabaseAccount? = nil) {
        tickets[name] = pool.acquire(account: account) { result in
            self.order.append(name)
            switch result {
            case .success(let connection): self.connections[name] = connection
            case .failure(let error): self.errors[name] = error
            }
        }
    }

    func giveBack(_ pool: ConnectionPool, _ name: String) {
        if let connection = connections.removeValue(forKey: name) { pool.release(connection) }
    }
}
