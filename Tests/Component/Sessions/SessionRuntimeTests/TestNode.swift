import AdminAPI
import AdminService
import Authentication
import ClusterModel
import ComponentHarness
import ConsistencyCheck
import EventLoop
import Glibc
import LocalDatabase
import Logging
import MariaDBConnector
import NodeConfig
import NodeCore
import NodeLogging
import PeerProtocol
import StatementGate
import TextFrontEnd
import TextProtocol

@testable import SessionRuntime

/// A node as its clients' sessions see it, on the test's loop and a real database: what it is, the test says.
@LoopActor final class TestNode: SessionHost, SessionDelegate, LoginService, AdminHandler, PeerConnectionHandler {
    private(set) var facts: NodeFacts
    private let loop: EventLoop
    private(set) lazy var service = ClientService(
        SessionEnvironment(
            loop,
            common,
            HostServices(host: self, delegate: self, logins: self, admin: self),
            facts,
            log: NodeLog(level: .critical, json: false)
        )
    )
    let common: SharedClientState
    private let schema: SchemaReader
    private var listener: Listener?
    /// What a linearizable read is to see; nil: nobody confirms anything.
    var confirmed: Position? = .start
    private(set) var confirmations = 0

    /// It serves clients at once.
    static func start(_ role: Role, on server: TestServer, _ change: (inout NodeSettings) -> Void = { _ in })
        async throws -> TestNode
    {
        let found: Result<SmallResult, DatabaseError> = try await answer { loop, done in
            MariaDBConnection.open(loop, server.target()) { opened in
                guard case .success(let connection) = opened else { return done(.failure(.closed)) }
                connection.query(SessionDefaults.defaultsQuery) {
                    connection.close()
                    done($0)
                }
            }
        }
        let defaults = SessionDefaults(try found.get())
        var settings = NodeSettings(role: .master)
        settings.failover.clientWaitForMasterMs = 500
        change(&settings)
        let kept = settings
        let schema = try await server.readSchema()
        let node = try await onLoop { TestNode($0, role, kept, schema) }
        var target = server.target(setup: [defaults.connectionSetupSQL(statementMs: 0)])
        if role == .slave { target.setupStatements.append("SET SESSION TRANSACTION READ ONLY") }
        node.service.use(
            ClientDatabase(
                target: target,
                defaults: defaults,
                administratorAccount: TestServer.account,
                grantingAccount: TestServer.account
            )
        )
        node.service.environment.administratorConnection.setTarget(server.target())
        return node
    }

    private init(_ loop: EventLoop, _ role: Role, _ settings: NodeSettings, _ schema: SchemaReader) {
        self.loop = loop
        self.schema = schema
        facts = NodeFacts(settings, id: .unassigned, uuid: "0123456789", address: "127.0.0.1:1")
        facts.statementRole = role
        facts.reportedRole = role == .master ? .master : .slave
        facts.hasServedClients = true
        facts.isDatabaseUp = true
        common = SharedClientState(
            AppliedPosition(),
            connectionsMax: settings.pool.connectionsMax,
            outputBytes: 1 << 20,
            schema: schema.shared
        )
    }

    /// The node is another from now on.
    func change(_ body: (inout NodeFacts) -> Void) {
        body(&facts)
        service.environment.update(facts)
    }

    func connect() -> MemoryClient {
        let client = MemoryClient()
        client.connect(to: service)
        return client
    }

    /// Other nodes can pass their sessions on to it; where.
    func listen() throws -> NodeAddress {
        let new = try Listener(loop, host: "127.0.0.1", port: 0) { [unowned self] in
            TextAcceptor(service, self).accepted($0)
        } exhausted: { _ in
        }
        listener = new
        return NodeAddress(host: "127.0.0.1", port: new.port)
    }

    /// Its clients' connections break.
    func stopListening() {
        listener?.close()
        listener = nil
    }

    func end() {
        stopListening()
        for session in Array(service.sessions.values) { session.client?.close() }
        service.environment.shutDown()
        schema.setTarget(nil, isNewRun: false)
    }

    // MARK: What sessions ask

    func publishFacts() {}
    var sessionDelegate: (any SessionDelegate)? { self }
    func announceDefinitions() {}
    func prepareBinlog(_ done: @escaping @LoopActor @Sendable (ReplyError?) -> Void) { done(nil) }
    func lastPosition(writtenBy serverID: UInt32) -> Position? { nil }
    func retainedEvents(after position: Position) -> RetainedEvents? { nil }
    func listProcesses(_ done: @escaping @LoopActor @Sendable ([[String?]]) -> Void) { done([]) }
    func announceGlobals(_ names: [String], on connectionID: UInt, _ done: @escaping @LoopActor () -> Void) { done() }
    func abandonGlobals(on connectionID: UInt) {}
    func serverStateChanged(
        _ assignments: [GlobalAssignment],
        on connectionID: UInt,
        by author: String,
        _ done: @escaping @LoopActor @Sendable (ReplyError?) -> Void
    ) {
        done(nil)
    }
    var notReady: ReplyError? { facts.notReadyError }
    func confirmedPosition(_ done: @escaping @LoopActor (Result<Position, ReplyError>) -> Void) {
        confirmations += 1
        done(confirmed.map { .success($0) } ?? .failure(ReplyError(.noQuorum, "nobody answers")))
    }
    func wasRolledBack(_ position: Position) -> Bool { false }
    var stalenessMs: Int? { nil }
    func perform(_ kill: SessionKill, done: @escaping @LoopActor @Sendable (SessionKill.Outcome) -> Void) {
        done(.unknown)
    }

    func logIn(
        _ session: UInt64,
        as account: DatabaseAccount,
        from host: PeerHost,
        hasFailed: Bool,
        done: @escaping LoginService.Done
    ) {
        done(.success(nil))
    }
    func awaitLoginTurn(
        _ session: UInt64,
        from host: PeerHost,
        hasFailed: Bool,
        mayBegin: @escaping @LoopActor () -> Void
    ) { mayBegin() }
    func checkPrivileges(done: @escaping @LoopActor () -> Void) { done() }
    func cachedLoginUsed(from host: PeerHost) {}
    func loginEnded(from host: PeerHost, isWrong: Bool, done: @escaping @LoopActor () -> Void) { done() }
    func cancelLogin(_ session: UInt64) {}
    func query(_ sql: String, as account: DatabaseAccount?, done: @escaping LoginService.Done) { done(.success(nil)) }

    func perform(_ command: AdminCommand, for sender: AdminSender, done: @escaping AdminHandler.Done) {
        done(.success(.status([])))
    }
    func cancel(client: UInt64) {}

    func acceptReplicationLink(_ connection: Connection, version: Int, rest: [UInt8]) { close(connection.descriptor) }
    func acceptPeerConnection(_ connection: Connection, version: Int, rest: [UInt8]) { close(connection.descriptor) }
    func acceptGatewayLink(_ connection: Connection, version: Int, rest: [UInt8]) { close(connection.descriptor) }
}
