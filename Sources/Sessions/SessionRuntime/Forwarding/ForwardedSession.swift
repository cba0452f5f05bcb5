import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import PeerProtocol
import SessionMachine

/// On the master: the part of a session that concerns the slave or gateway which forwards it. It reports the session's
/// state, runs a deferred BEGIN, and finds the IDs that the sender no longer needs.
final class ForwardedSession: IterationEndWork {
    private struct Request {
        let sql: [UInt8]
        let form: StatementForm
        let number: UInt64
        let options: RunOptions
    }

    private enum Begin {
        case none
        /// It precedes the next statement.
        case announced
        case running(before: Request, DiscardedReplies)
        case succeeded(before: Request)
    }

    let replies: ForwardedReplies
    private let scope: SessionScope
    private let driver: StatementDriver
    private var begin: Begin = .none
    /// The ID that has come with the last statement, unless that has failed or another request may have it too.
    private var lastID: TransactionID?

    init(_ scope: SessionScope, _ driver: StatementDriver, _ replies: ForwardedReplies) {
        self.scope = scope
        self.driver = driver
        self.replies = replies
    }

    // MARK: Statements

    func beginAnnounced() { begin = .announced }

    func run(_ sql: [UInt8], _ form: StatementForm, number: UInt64) {
        senderHasReply()
        let options: RunOptions = driver.nextOptions
        lastID = options.isRepetition ? nil : options.outcomeID ?? options.commitID
        guard case .announced = begin else { return driver.run(sql, form, number: number) }
        let sink: DiscardedReplies = DiscardedReplies()
        begin = .running(before: Request(sql: sql, form: form, number: number, options: options), sink)
        scope.replies.clientSink = sink
        driver.nextOptions = RunOptions()
        driver.run(Statement.beginSQL, .text, number: 0)
    }

    /// Call this at the end of each reply. Returns false if that was a BEGIN's, and the statement is yet to run.
    func requestEnded(hasFailed: Bool) -> Bool {
        if case .running(let request, let sink) = begin {
            scope.replies.clientSink = replies
            guard let error = sink.error else {
                begin = .succeeded(before: request)
                // The executor that has reported the end is still on the stack.
                scope.environment.loop.runAtIterationEnd(self)
                return false
            }
            replies.failed(error)
        }
        if hasFailed { lastID = nil }
        replies.send(.sessionState(makeReport()))
        begin = .none
        return true
    }

    func loopIterationEnded() {
        guard case .succeeded(let request) = begin, driver.isSessionOpen else { return }
        begin = .none
        driver.nextOptions = request.options
        driver.run(request.sql, request.form, number: request.number)
    }

    /// A sender sends a statement, or ends its session, only when it has the last reply. It then neither asks for that
    /// outcome nor sends that ID again.
    func senderHasReply() { if let id = lastID.take() { scope.environment.outcomes.confirm(id) } }

    // MARK: Reports

    func makeReport() -> MasterSessionReport {
        let local: LocalConnection = driver.localExecutor.connectionFacts
        var details: MasterSessionReport.Details = scope.state.takeReportDetails()
        switch begin {
        case .announced, .running: details.hasRefusedBegin = true
        case .none, .succeeded: details.grant = makeGrant()
        }
        return MasterSessionReport(
            pins: inPlace(&scope.state) { $0.reportedPins }.union(local.holdsServerLocks ? .tableLocks : []),
            lexicalMode: local.lexicalMode,
            details: scope.forwardedID == nil ? nil : details
        )
    }

    private func makeGrant() -> ShortcutGrant? {
        let environment: SessionEnvironment = scope.environment
        let own: SessionConnection = driver.localExecutor.connection
        guard environment.conditions.savesRoundTrips, environment.role == .master, scope.gateway != nil,
            inPlace(&scope.state, { $0.ownerLevel }) >= .splitRequests, let connection = own.usableConnection
        else { return nil }
        // The version comes first, so that it is outdated if any later fact is.
        let clock: DefinitionsClock = environment.sharedState.definitionsClock
        let version: DefinitionsVersion = clock.version
        guard own.account.change == nil, !connection.login.isPasswordExpired, !own.hasReachedTemporaryTable,
            !inPlace(&scope.state, { $0.isReadOnly }),
            !connection.session.tracksTransactionForClient, driver.localExecutor.privilegedConnections?.isInUse != true
        else { return ShortcutGrant(allowsDeferral: false, privileges: nil, version: version) }
        // A PREPARE that names a table clears the warnings.
        let isShared: Bool =
            !clock.isChanging && !connection.status.contains(.inReadOnlyTransaction)
            && !inPlace(&scope.state) { $0.hasLocalConditions }
        return inPlace(&scope.state) {
            ShortcutGrant($0.local, privileges: isShared ? own.origin : nil, version: version)
        }
    }
}
