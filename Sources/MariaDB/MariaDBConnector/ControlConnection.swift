import DequeModule
package import EventLoop

/// The node's own connection to its database. Runs small statements one at a time and connects on demand.
///
/// No statement or sequence of statements begins in a session that predates a change of the target's `ServerIdentity`.
package final class ControlConnection {
    private struct Request {
        let sql: String
        /// Whether the statement follows another in `runInOrder`, and may depend on that one's session.
        let continuesSequence: Bool
        let done: (Result<SmallResult, DatabaseError>) -> Void
    }

    private static let queuedRequestsMax = 1000
    private static let queueFullError = DatabaseError(
        number: 1040,
        state: "08004",
        message: Array("too many internal statements are queued for the node's database".utf8)
    )

    private let loop: EventLoop
    package private(set) var target: DatabaseTarget?
    private var connection: MariaDBConnection?
    private var requests: Deque<Request> = []
    private var isRunningRequest = false
    /// Other control connections that receive every change of target from this one.
    package var linkedConnections: [ControlConnection] = []
    private var connectAttempt: ConnectAttempt?
    /// The `ServerIdentity.changeCount` from before the connection was opened.
    private var identityChangeCount: Int?
    private let isLogged: Bool
    private let reconnects: Bool

    /// - Parameters:
    ///   - isLogged: if false, every session has `sql_log_bin=0`. Such a session has no identity in the log, so it is
    ///     never replaced.
    ///   - reconnects: if false, statements fail instead of running in a second session, which would lack the locks of
    ///     the first.
    package init(_ loop: EventLoop, isLogged: Bool = true, reconnects: Bool = true) {
        self.reconnects = reconnects
        self.loop = loop
        self.isLogged = isLogged
    }

    /// Switches to a new target and fails the requests queued for the previous one.
    package func setTarget(_ target: DatabaseTarget?) {
        self.target = target
        if !isLogged {
            self.target?.setupStatements.append("SET SESSION sql_log_bin=0")
            self.target?.serverIdentity = nil
        }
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
        query(sql, continuesSequence: false, done: done)
    }

    private func query(
        _ sql: String,
        continuesSequence: Bool,
        done: @escaping (Result<SmallResult, DatabaseError>) -> Void
    ) {
        guard target != nil else { return done(.failure(.closed)) }
        guard requests.count < Self.queuedRequestsMax else { return done(.failure(Self.queueFullError)) }
        requests.append(Request(sql: sql, continuesSequence: continuesSequence, done: done))
        runNextRequest()
    }

    package func runInOrder(_ statements: [String], done: @escaping (Result<Void, DatabaseError>) -> Void) {
        queryInOrder(statements) { done($0.map { _ in }) }
    }

    /// Calls `done` with the rows of each statement, or with the first error.
    package func queryInOrder(_ statements: [String], done: @escaping (Result<[[[String?]]], DatabaseError>) -> Void) {
        run(statements[...], [], done)
    }

    private func run(
        _ statements: ArraySlice<String>,
        _ rows: [[[String?]]],
        _ done: @escaping (Result<[[[String?]]], DatabaseError>) -> Void
    ) {
        guard let first = statements.first else { return done(.success(rows)) }
        query(first, continuesSequence: statements.startIndex > 0) { [self] result in
            switch result {
            case .success(let found): run(statements.dropFirst(), rows + [found.rows], done)
            case .failure(let error): done(.failure(error))
            }
        }
    }

    private func runNextRequest() {
        guard !isRunningRequest, let request = requests.first else { return }
        isRunningRequest = true
        let changeCount: Int? = target?.serverIdentity?.changeCount
        if let connection, connection.isOpen, changeCount == identityChangeCount || request.continuesSequence {
            return run(request, on: connection)
        }
        guard let target else { return }
        guard reconnects || connection == nil else { return finish(request, .failure(.closed)) }
        connection.take()?.close()
        identityChangeCount = changeCount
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
