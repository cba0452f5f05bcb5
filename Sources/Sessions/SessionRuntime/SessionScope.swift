import Authentication
import ClusterModel
import EventLoop
import MariaDBConnector
import MySQLProtocol
import NodeCore
import PeerProtocol
import SessionMachine
import StatementGate

/// The parts of a session that its executors share. All session state is in `machine`. The executors read it and report
/// events to it, but assign none of it.
final class SessionScope {
    let environment: SessionEnvironment
    let identity: ClientIdentity
    let replies: MeasuredReplies
    var machine: SessionMachine
    /// The current request, if it has several statements.
    var splitRequest: SplitRequest?
    let connectionHold: ConnectionHold
    /// This node's number for the session, which is part of its ID.
    let number: UInt32
    /// On the master: the ID that a forwarded session has on its slave.
    var forwardedID: SessionID? { forwardedIdentity?.id }
    var forwardedIdentity: ForwardedIdentity?
    /// The server's `wait_timeout` or `interactive_timeout` for this session, if an operator has set it.
    var serverIdleLimitMs: Int? {
        state.loginOptions.isInteractive
            ? environment.defaults.interactiveTimeoutMs : environment.defaults.waitTimeoutMs
    }
    /// On the master: the gateway that forwards this session, if one does.
    var gateway: AdmittedGateway?
    /// Whether the client's connection is closed after the current reply.
    var endsAfterReply: Bool = false
    /// On the master: the state of DDL that runs only once the forwarding node has its mark.
    var ddlPermit: DDLPermit = .notRequired
    /// Nil except on a gateway.
    var gatewayLogin: GatewayLogin?
    /// Whether the current request belongs to a replay, or finds out whether one is needed.
    var isReplaying = false {
        didSet {
            guard isReplaying != oldValue else { return }
            environment.sharedState.gracePeriod.replaysAdvanced(by: isReplaying ? 1 : -1)
        }
    }

    init(_ environment: SessionEnvironment, _ identity: ClientIdentity, _ replies: MeasuredReplies) {
        self.environment = environment
        self.identity = identity
        self.replies = replies
        connectionHold = ConnectionHold(environment)
        machine = SessionMachine(roleChanges: environment.node.roleChangeCount)
        number = environment.sharedState.sessions.takeNumber(
            below: environment.conditions.isGateway ? SessionID.gatewayNumberCount : SessionID.numberCount
        )
    }

    var id: SessionID {
        environment.node.gateway?.slot.map { SessionID(gatewaySlot: $0, number: number) }
            ?? SessionID(node: environment.node.id, number: number)
    }

    /// The ID that the client knows.
    var clientSessionID: SessionID? { state.isForwarded ? forwardedID : id }

    /// A slave proves the cluster's secret, but that gives its clients no privilege.
    var isOperator: Bool { identity.isOperator && !state.isForwarded }

    /// The values that the client sees for the variables that would otherwise describe the local database.
    var endpoints: EndpointVariables {
        var endpoints = environment.node.endpoints
        if state.isBoundToMaster, let port = environment.node.masterPortAddress {
            endpoints = EndpointVariables(host: port.host, port: port.port)
        }
        guard environment.role == .slave else { return endpoints }
        endpoints.hidesReadOnly = true
        endpoints.isSessionReadOnly = state.runsOnMaster ? nil : state.isReadOnly
        return endpoints
    }

    // These accessors yield the state in place. A getter would copy it on every statement.

    var state: SessionState {
        _read { yield machine.state }
        _modify { yield &machine.state }
    }

    /// Whether the session may hold locks in this node's database between statements.
    var mayHoldLocks: Bool { inPlace(&localState) { $0.inTransaction || $0.pins.contains(.tableLocks) } }

    /// The holders of locks leave a master as soon as it may have a successor, and claim them there. A statement that
    /// ends here may therefore have got such a lock.
    func mayHaveLockOfFormerHolder(_ connection: MariaDBConnection, takesNamedLock: Bool = false) -> Bool {
        guard connection.inTransaction || takesNamedLock, environment.conditions.replaysTransactions else {
            return false
        }
        return environment.lacksLease || environment.role == .slave && hasRoleChanged
    }

    var hasRoleChanged: Bool {
        inPlace(&state) { [environment] in $0.seenRoleChangeCount != environment.conditions.roleChangeCount }
    }

    var localPins: PinReasons { inPlace(&localState) { $0.pins } }

    /// Whether only the database knows how far this session's reads have seen. A slave needs that position to keep its
    /// session's reads monotonic. A gateway reads nothing itself.
    var mustQueryReadPosition: Bool { state.isForwarded && gateway == nil && !environment.commitsWaitForQuorum }

    var localState: LocalState {
        _read { yield machine.state.local }
        _modify { yield &machine.state.local }
    }
}

/// Calls `body` on a large value without copying it. The compiler copies a class's property before it passes it to
/// another module, but not an `inout` argument.
@inline(__always) func inPlace<Value, Result>(_ value: inout Value, _ body: (inout Value) -> Result) -> Result {
    body(&value)
}

/// Runs a session's statements in one place: on the local database, or on the master.
protocol StatementExecutor: AnyObject {
    /// Writes the statement's reply to the session's sink, and calls `done` once unless the session is closed first.
    func execute(_ execution: Execution, done: @escaping (ExecutionOutcome) -> Void)
    /// Kills the current statement. Returns false if this executor has none.
    func interrupt() -> Bool
    /// Continues a paused reply, because the client has read part of it.
    func resumeReply()
    /// The destination of the file that the current LOAD DATA LOCAL reads.
    var fileReceiver: (any FileReceiver)? { get }
    /// Releases all connections, because the client has disconnected.
    func close()
}

/// Receives a client's file for LOAD DATA LOCAL.
protocol FileReceiver: AnyObject {
    /// Sends the next part of the file. An empty part ends the file.
    func send(file bytes: [UInt8])
    var isSendBufferFull: Bool { get }
    /// Called once, when the receiver can take more or has closed.
    var onSendBufferDrained: (() -> Void)? { get set }
}

extension MariaDBConnection: FileReceiver {}
