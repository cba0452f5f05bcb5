import ClusterModel
import EventLoop
import MariaDBConnector
import NodeConfig
import NodeCore
import StatementGate
import TextProtocol

/// Commits that wait until enough nodes have them.
extension LocalSession {
    /// What may commit though it reads like a query.
    private static let hidesCommits: SessionFacts = [.callsFunction, .callsRoutine, .implicitlyCommits, .executesPrepared]

    /// Whether a commit may be part of the statement, so that it may wait, and must not be broken off.
    func mayCommit(_ what: Classification) -> Bool {
        isHarmlessToBreak = !what.isWrite && what.transaction == nil && what.facts.isDisjoint(with: Self.hidesCommits)
        return !isHarmlessToBreak
    }

    /// Calls `done` once: true when enough nodes hold `position`, false when they don't after `replication.ackTimeoutMs`.
    func whenHeld(_ position: Position, done: @escaping (Bool) -> Void) {
        guard service.commitsWait, service.applied.value < position else { return done(true) }
        heldWait = service.applied.wait(for: position, milliseconds: service.settings.replication.ackTimeoutMs, on: service.loop) {
            [weak self] isHeld in
            self?.heldWait = nil
            done(isHeld)
        }
    }

    /// What MariaDB tells of a session whose commit waits, or waits behind others that do.
    private static let waitingStates: Set<String> = [
        "Waiting for semi-sync ACK from slave", "Commit", "Waiting for prior transaction to commit",
    ]

    func stopWatching() {
        commitWatch.map(service.loop.cancel)
        commitWatch = nil
    }

    /// Looks so often within `replication.ackTimeoutMs`.
    private static let looks = 4

    /// Tells the client after `replication.ackTimeoutMs` that its commit waits for other nodes; but not where the statement itself takes long, or a routine
    /// commits many times.
    /// - Parameter seen: the position that the commit was first seen to wait for, and how often it was seen to wait for it since.
    func watchCommit(
        _ connection: MariaDBConnection, _ statement: LocalStatement, _ stream: ReplyStream, seen: (position: Position, times: Int)? = nil
    ) {
        commitWatch = service.loop.after(milliseconds: max(1, service.settings.replication.ackTimeoutMs / Self.looks)) { [weak self] in
            guard let self, self.running === connection else { return }
            let sql = """
                SELECT (SELECT state FROM information_schema.processlist WHERE id=\(connection.connectionID)) AS state, \
                @@GLOBAL.gtid_binlog_pos AS binlog
                """
            self.service.lookups.query(sql) { [weak self] result in
                guard let self, self.running === connection, self.stream === stream else { return }
                guard case .success(let found) = result, let position = Position(list: found["binlog"] ?? ""), let held = self.service.applied.limit,
                    Self.waitingStates.contains(found["state"] ?? ""), position > held
                else { return self.watchCommit(connection, statement, stream) }
                let now = seen.map { held < $0.position ? ($0.position, $0.times + 1) : (position, 1) } ?? (position, 1)
                guard now.1 >= Self.looks else { return self.watchCommit(connection, statement, stream, seen: now) }
                // Its own position is not known before it is through; that of the last one written is not before it, as a rule.
                let hadState = !self.hold.isEmpty
                stream.fail(.noQuorum(position, self.service, hadState: hadState))
                self.leave(connection)
                self.refusal = .node(.noQuorum)
                statement.done(false)
            }
        }
    }
}

extension TransactionVerb {
    /// Whether it ends the transaction that is open and keeps what that did.
    var commits: Bool {
        switch self {
        case .begin, .commit, .setAutocommit(true), .xa: true
        case .rollback, .savepoint, .rollbackToSavepoint, .releaseSavepoint, .setAutocommit(false), .setCharacteristics: false
        }
    }
}

extension ReplyError {

    /// The write is on the master's disk and not yet on enough nodes.
    static func noQuorum(_ position: Position, _ service: ClientService, hadState: Bool = false) -> ReplyError {
        let state = hadState ? "; the session's settings and state are gone, it goes on as new" : ""
        return ReplyError(
            .noQuorum,
            """
            not on enough nodes after \(service.settings.replication.ackTimeoutMs) ms, so whether this write stays is not known yet: \
            .wait \(position) tells when it does\(state)
            """)
    }
}
