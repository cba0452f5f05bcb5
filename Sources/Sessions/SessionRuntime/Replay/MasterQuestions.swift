import Authentication
import ClusterModel
import EventLoop
import MySQLProtocol
import NodeCore
import SchemaCatalog
import SessionMachine
import StatementGate

protocol SessionExecutors {
    var isSessionOpen: Bool { get }
    var localExecutor: LocalExecutor { get }
    func ensureForwardingExecutor() -> ForwardingExecutor
}

/// The questions and claims that a recovering session has for whichever node is master, and that node's answers.
struct MasterQuestions {
    private static let notServing: ReplyError = ReplyError(.notMaster, "this node does not serve as master now")
    private static let claimRefused: ReplyError = ReplyError(.notRepeatable, "another session may have had its locks")

    let scope: SessionScope
    let executors: any SessionExecutors

    private var environment: SessionEnvironment { scope.environment }

    /// Answers the question of a session that another node forwards.
    func answer(_ request: ClientRequest, done: @escaping (Result<[ReplyField], ReplyError>) -> Void) {
        guard scope.state.isForwarded, scope.identity.maySendRequests else {
            return done(.failure(ReplyError(.badRequest, "only another node may send this request")))
        }
        guard environment.role == .master else { return done(.failure(Self.notServing)) }
        func reply(_ fields: [ReplyField]?) { done(fields.map { .success($0) } ?? .failure(Self.notServing)) }
        if case .checkNames(let names) = request {
            mayReachNonTransactionalTable(names) { reply($0.map { $0 ? [] : ForwardingStep.noLastingWritesReply }) }
        } else if case .ddlOutcome(let mark) = request {
            DDLLookup(environment: environment, mark: mark).find { reply($0?.replyFields) }
        } else if case .claim(let term) = request {
            claimRowLocks(from: term) { done($0 ? .success([]) : .failure(Self.claimRefused)) }
        } else if case .locks(let locks) = request {
            claim(locks) {
                if $0 == .refused { done(.failure(Self.claimRefused)) } else { reply($0 == .accepted ? [] : nil) }
            }
        }
    }

    /// Calls `done` with the request's outcome, or with nil if no node can report it now.
    func lookUpCommit(_ key: CommitKey, done: @escaping (TransactionOutcome?) -> Void) {
        guard executors.isSessionOpen else { return }
        switch key {
        case .id(let id): lookUpTransaction(id, done: done)
        case .ddl(let mark) where environment.role == .slave: askForOutcome(.ddlOutcome(mark), done: done)
        case .ddl(let mark): DDLLookup(environment: environment, mark: mark).find(done)
        }
    }

    private func lookUpTransaction(_ id: TransactionID, done: @escaping (TransactionOutcome?) -> Void) {
        let lookup: OutcomeLookup = OutcomeLookup(environment)
        scope.isReplaying = true
        guard environment.role == .slave else { return lookup.findOnMaster(id) { done(try? $0.get()) } }
        if environment.conditions.isGateway { return askForOutcome(.outcome(id, isForClient: false), done: done) }
        // A commit counts only once it is applied here, so that the session's next read sees it.
        lookup.findLocally(id) { result in
            guard executors.isSessionOpen else { return }
            if case .success(.committed(let gtid)?) = result { return done(.committed(gtid)) }
            askForOutcome(.outcome(id, isForClient: false)) { done($0 == .notCommitted ? $0 : nil) }
        }
    }

    private var isLoginRefused: Bool { scope.state.forwarding.session.isLoginRefused }

    private func askForOutcome(_ step: ForwardingStep, done: @escaping (TransactionOutcome?) -> Void) {
        guard !isLoginRefused else { return done(nil) }
        executors.ensureForwardingExecutor().sendStatelessRequest(step) {
            if case .succeeded(_, let fields) = $0 { done(TransactionOutcome(fields)) } else { done(nil) }
        }
    }

    /// Calls `done` with the master's answer, or with nil if no master can give one now.
    func mayReachNonTransactionalTable(_ names: Set<String>, done: @escaping (Bool?) -> Void) {
        guard environment.role == .master else {
            guard !scope.state.isForwarded else { return done(nil) }
            return executors.ensureForwardingExecutor().sendStatelessRequest(.checkNames(names)) {
                guard case .succeeded(_, let fields) = $0 else { return done(isLoginRefused ? true : nil) }
                done(fields != ForwardingStep.noLastingWritesReply)
            }
        }
        guard environment.conditions.notReadyError == nil else { return done(nil) }
        environment.check(Mentions(inAnyDatabase: names), reaches: .nonTransactional, done: done)
    }

    /// Calls `done` with whether the master accepts that the replayed transaction has held its locks since that term.
    func claimRowLocks(from term: MasterTerm, done: @escaping (Bool) -> Void) {
        guard environment.role == .slave else {
            return done(environment.sharedState.gracePeriod.acceptsClaim(from: term))
        }
        guard let level = scope.state.forwarding.masterLevel else { return done(false) }
        // A master of release 0.4.0 has no grace period.
        guard level >= .splitRequests else { return done(true) }
        executors.ensureForwardingExecutor().sendStatelessRequest(.claim(term)) {
            if case .succeeded = $0 { done(true) } else { done(false) }
        }
    }

    /// Acquires the locks on whichever node is master.
    func claim(_ locks: CarriedLocks, done: @escaping (LockClaimResult) -> Void) {
        guard environment.role == .master else { return claimRemotely(locks, done: done) }
        // A forwarded session may have begun during the takeover. Its next statement would find that change of role,
        // and end it with its locks, so its owner must begin another.
        guard environment.conditions.notReadyError == nil, !scope.hasRoleChanged else { return done(.noMaster) }
        acquire(locks.acquisitions[...]) {
            let hasAll: Bool = scope.localState.knownLockNames == locks.names.map { Array($0.utf8) }
            done(hasAll && environment.sharedState.gracePeriod.acceptsClaim(from: locks.term) ? .accepted : .refused)
        }
    }

    private func acquire(_ texts: ArraySlice<[UInt8]>, done: @escaping () -> Void) {
        let gate: SessionGate = SessionGate(scope: scope, connection: executors.localExecutor.connection)
        guard let sql = texts.first, let statement = gate.verdict(on: sql, .text).0.statement else { return done() }
        executors.localExecutor.run(
            LocalStatement(statement, replies: DiscardedReplies()) { outcome in
                // The executor that has reported the end is still on the stack.
                environment.loop.after(milliseconds: 0) {
                    guard executors.isSessionOpen else { return }
                    if case .succeeded = outcome { acquire(texts.dropFirst(), done: done) } else { done() }
                }
            }
        )
    }

    private func claimRemotely(_ locks: CarriedLocks, done: @escaping (LockClaimResult) -> Void) {
        guard !scope.state.isForwarded else { return done(.noMaster) }
        executors.ensureForwardingExecutor().claim(locks) { outcome in
            switch outcome {
            case .succeeded: done(.accepted)
            case .masterUnreachable: done(.noMaster)
            case .failed, .rejected, .stateLost, .connectionLost, .commitInDoubt: done(.refused)
            }
        }
    }
}
