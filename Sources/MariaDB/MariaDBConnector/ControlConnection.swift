import DequeModule
package import EventLoop

/// The node's own connection to its database. Runs small statements one at a time and connects on demand.
package final class ControlConnection {
    private struct Request {
        let sql: String
        let done: (Result<SmallResult, DatabaseError>) -> Void
    }

    private static let queuedRequestsMax = 1000
    private static let queueFullError = DatabaseError(
        number: 1040, state: "08004", message: Array("too many internal statements are queued for the node's database".utf8))

    private let loop: EventLoop
    private var target: DatabaseTarget?
    private var connection: MariaDBConnection?
    private var requests: Deque<Request> = []
    private var isRunningRequest = false
    /// Other control connections that receive every change of target from this one.
    package var linkedConnections: [ControlConnection] = []
    private var connectAttempt: ConnectAttempt?

    package init(_ loop: EventLoop) { self.loop = loop }

    /// Switches to a new target and fails the requests queued for the previous one.
    package func setTarget(_ target: DatabaseTarget?) {
        self.target = target
        connectAttempt?.cancel()
        connectAttempt = nil
        connection?.close()
        connection = nil
        isRunningRequest = false
        let waiting = requests
        requests = []
        for request in waiting { request.done(.failure(.closed)) }
        for other in linkedConnections { other.setTarget(target) }
    }

    /// Queues `sql` behind the earlier requests. Fails immediately while the database is down.
    package func query(_ sql: String, done: @escaping (Result<SmallResult, DatabaseError>) -> Void) {
        guard target != nil else { return done(.failure(.closed)) }
        guard requests.count < Self.queuedRequestsMax else { return done(.failure(Self.queueFullError)) }
        requests.append(Request(sql: sql, done: done))
        runNextRequest()
    }

    package func runInOrder(_ statements: [String], done: @escaping (Result<Void, DatabaseError>) -> Void) { run(statements[...], done) }

    private func run(_ statements: ArraySlice<String>, _ done: @escaping (Result<Void, DatabaseError>) -> Void) {
        guard let first = statements.first else { return done(.success(())) }
        query(first) { [self] result in
            switch result {
            case .success: run(statements.dropFirst(), done)
            case .failure(let error): done(.failure(error))
            }
        }
    }

    private func runNextRequest() {
        guard !isRunningRequest, let request = requests.first else { return }
        isRunningRequest = true
        if let connection, connection.isOpen { return run(request, on: connection) }
        guard let target else { return }
        connectAttempt = MariaDBConnection.open(loop, target, for: self) { this, result in
            this.connectAttempt = nil
            switch result {
            case .success(let connection):
                this.connection = connection
                this.run(request, on: connection)
            case .failure(let error): this.finish(request, .failure(error))
            }
        }
    }

    private func run(_ request: Request, on connection: MariaDBConnection) {
        connection.query(request.sql) { [weak self] in
            guard let self, self.connection === connection else { return }
            self.finish(request, $0)
        }
    }

    private func finish(_ request: Request, _ result: Result<SmallResult, DatabaseError>) {
        guard isRunningRequest, !requests.isEmpty else { return }
        requests.removeFirst()
        isRunningRequest = false
        request.done(result)
        runNextRequest()
    }
}
