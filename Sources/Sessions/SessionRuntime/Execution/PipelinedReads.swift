import ClusterModel
import LocalDatabase
import MariaDBConnector
import MySQLProtocol
import SessionMachine
import StatementGate

/// Sends a text client's consecutive plain reads to its connection together. They leave no state, so the node has
/// nothing to ask between them.
final class PipelinedReads {
    private static let readsPerBatchMax = 32

    /// Takes the client's next request off its queue, if that is a suitable read.
    var takeNextRead: (_ isSuitable: (Classification) -> Bool) -> LocalStatement? = { _ in nil }
    var runAlone: (LocalStatement) -> Void = { _ in }
    private let scope: SessionScope
    private let connections: SessionConnection
    /// The reads of the last batch whose connection closed before they ran.
    private var readsToRetry: [(read: LocalStatement, error: DatabaseError)] = []

    init(_ scope: SessionScope, _ connections: SessionConnection) {
        self.scope = scope
        self.connections = connections
    }

    private var environment: SessionEnvironment { scope.environment }

    /// Returns false, and has then done nothing, unless the read and the next request are both suitable.
    func runIfSuitable(_ first: LocalStatement, on connection: MariaDBConnection) -> Bool {
        guard first.mayRetry, first.statement.form.isText, Self.isSuitable(first.classification),
            scope.localPins.isEmpty, !scope.state.isForwarded, scope.localState.settingsToReplay == nil,
            scope.splitRequest == nil, !environment.sharedState.schema.mayHaveSessionView
        else { return false }
        var batch = [first]
        while batch.count < Self.readsPerBatchMax, let next = takeNextRead(Self.isSuitable) { batch.append(next) }
        guard batch.count > 1 else { return false }
        _ = scope.localState.takeSavedRowCount()
        let lease: ConnectionLease = connections.beginLease(on: connection)
        connections.markCopiedConditions(in: connection)
        for (index, read) in batch.enumerated() {
            connection.execute(read.statement.sql, makeReplyStream(read, lease, isLast: index == batch.count - 1))
        }
        return true
    }

    func close() {
        readsToRetry = []
        takeNextRead = { _ in nil }
    }

    private static func isSuitable(_ kind: Classification) -> Bool { kind.isPlainRead && !kind.readsMetadata }

    private func makeReplyStream(_ read: LocalStatement, _ lease: ConnectionLease, isLast: Bool) -> ReplyStream {
        ReplyStream(read, isDriver: true, applied: environment.appliedPosition, connection: nil) { [self] stream, end in
            guard lease.isActive else { return }
            if isLast { connections.statementEnded() }
            finish(read, stream, end)
            if isLast { retryNextRead() }
        }
    }

    private func finish(_ read: LocalStatement, _ stream: ReplyStream, _ end: ReplyStream.End) {
        switch end {
        case .success(let result):
            stream.sendFinalEnd(result)
            read.onOutcome(.succeeded())
        case .failure(let error) where error.lostConnection && !stream.hasSentToClient:
            readsToRetry.append((read, error))
        case .failure(let error):
            environment.sharedState.recordIfTableDamage(error)
            stream.sendError(error.lostConnection ? .localConnectionLost(error, hadState: false) : error.reply)
            read.onOutcome(.failed(nil))
        }
    }

    private func retryNextRead() {
        guard let (read, error) = readsToRetry.first else { return }
        guard !environment.mayRetryRead(read.classification, after: error) else {
            return retry(readsToRetry.removeFirst().read)
        }
        environment.checkWhetherDatabaseIsLost { [self] isLost in
            guard !readsToRetry.isEmpty else { return }
            readsToRetry.removeFirst()
            guard !isLost else { return retry(read) }
            read.replies.failed(.localConnectionLost(error, hadState: false))
            read.onOutcome(.failed(nil))
            retryNextRead()
        }
    }

    private func retry(_ read: LocalStatement) {
        var again = LocalStatement(read.statement, replies: read.replies) { [self] outcome in
            read.onOutcome(outcome)
            retryNextRead()
        }
        again.mayRetry = false
        // A read that waits for the next database would be overtaken by the others of its batch.
        again.mayBeRerouted = read.mayBeRerouted && readsToRetry.isEmpty
        runAlone(again)
    }
}
