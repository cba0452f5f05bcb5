import ClusterModel
import MySQLProtocol
import StatementGate
import Testing

@testable import SessionMachine

@Suite struct DeferredBeginTests {
    private struct Gateway {
        var machine = ForwardingMachine()
        var client = ForwardingMachine.ClientSettings(SessionState(roleChanges: 0), hasAccount: false)

        /// The session has run one statement, and has got this grant with its reply.
        init(allowsDeferral: Bool = true) throws {
            client.takesShortcuts = true
            _ = try send("SELECT 1")
            connect()
            while !machine.isIdle { _ = answer(allowsDeferral: allowsDeferral) }
        }

        mutating func connect() {
            _ = machine.connected()
            _ = machine.greetingAccepted(level: .current)
        }

        mutating func send(_ sql: String) throws -> [String] {
            let bytes = Array(sql.utf8)
            let kind = try bytes.withUnsafeBytes { classify($0, mode: .standard, prepared: PreparedStatements()) }.get()
            return names(machine.execute(Execution(statement: Statement(bytes, kind), location: .master), for: client))
        }

        mutating func answer(
            _ end: ForwardingMachine.ReplyEnd = .fields([]),
            pins: PinReasons = [],
            allowsDeferral: Bool = false,
            hasRefusedBegin: Bool = false
        ) -> [String] {
            var details = MasterSessionReport.Details(hasUncopiedVariables: false, lastInsertID: 0, settings: [])
            details.grant = ShortcutGrant(allowsDeferral: allowsDeferral, privileges: nil, version: .init(rawValue: 1))
            details.hasRefusedBegin = hasRefusedBegin
            _ = machine.replyPartReceived(end)
            return names(machine.sessionStateReported(.init(pins: pins, lexicalMode: .standard, details: details)))
        }

        func names(_ actions: [ForwardingMachine.Action]?) -> [String] {
            (actions ?? []).map { action in
                switch action {
                case .send(.statement): "statement"
                case .send(.begin): "BEGIN"
                case .finish(.succeeded): "success"
                default: "\(action)"
                }
            }
        }
    }

    @Test(arguments: ["BEGIN", "begin;", "Begin Work", "START TRANSACTION"])
    func `a plain BEGIN travels with the next statement alone`(sql: String) throws {
        var gateway = try Gateway()
        #expect(try gateway.send(sql) == ["answer", "success"])
        #expect(gateway.machine.session.pins == .transaction)
        #expect(try gateway.send("DELETE FROM t") == ["sendDeferredBegin", "statement"])
        #expect(gateway.answer(pins: .transaction) == ["success"])
        #expect(try gateway.send("DELETE FROM t") == ["statement"])
    }

    @Test(arguments: ["START TRANSACTION READ ONLY", "START TRANSACTION WITH CONSISTENT SNAPSHOT", "/*!BEGIN*/"])
    func `any other BEGIN goes to the master`(sql: String) throws {
        var gateway = try Gateway()
        #expect(try gateway.send(sql) == ["statement"])
    }

    @Test func `both the master and the gateway must allow it`() throws {
        var (ungranted, unwilling) = (try Gateway(allowsDeferral: false), try Gateway())
        unwilling.client.takesShortcuts = false
        #expect(try ungranted.send("BEGIN") == ["statement"] && unwilling.send("BEGIN") == ["statement"])
        let mayReset = ungranted.machine.resetWithoutReply()
        #expect(!mayReset)
    }

    @Test func `a new connection gets the BEGIN as a request of its own`() throws {
        var gateway = try Gateway()
        _ = try gateway.send("BEGIN")
        _ = gateway.machine.connectionLost(reason: "test")
        var sent = try gateway.send("DELETE FROM t")
        gateway.connect()
        while !sent.contains("BEGIN"), !gateway.machine.isIdle { sent += gateway.answer() }
        #expect(sent.last == "BEGIN" && !sent.contains("statement"))
        #expect(gateway.answer(pins: .transaction) == ["statement"])
    }

    @Test func `a ROLLBACK needs no master if none has begun the transaction`() throws {
        var gateway = try Gateway()
        _ = try gateway.send("BEGIN")
        _ = gateway.machine.connectionLost(reason: "test")
        #expect(try gateway.send("ROLLBACK") == ["answer", "success"])
        #expect(gateway.machine.session.pins.isEmpty)
    }

    @Test func `a transaction whose BEGIN has failed does not count as begun`() throws {
        var gateway = try Gateway()
        _ = try gateway.send("BEGIN")
        _ = try gateway.send("DELETE FROM t")
        _ = gateway.answer(.error(ReplyError(number: 1317, state: "70100", message: [])), hasRefusedBegin: true)
        #expect(gateway.machine.session.isBeginDeferred)
    }

    @Test func `only a later version or another master replaces a version`() {
        let (early, late) = (DefinitionsVersion(run: 7, changeCount: 1), DefinitionsVersion(run: 7, changeCount: 2))
        #expect(late.replaces(early) && !early.replaces(late) && !late.replaces(late))
        #expect(DefinitionsVersion(run: 6, changeCount: 0).replaces(late))
    }
}
