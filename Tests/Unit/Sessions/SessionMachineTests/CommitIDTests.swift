import ClusterModel
import MySQLProtocol
import StatementGate
import Testing

@testable import SessionMachine

@Suite struct CommitIDTests {
    private let id = TransactionID.makeAutomatic(unixTimeMs: 1)

    private func names(_ actions: [ForwardingMachine.Action]?) -> [String] {
        (actions ?? []).map { action in
            switch action {
            case .sendOptions(let options): options.commitID == id ? "options with the ID" : "options"
            case .send(.commitID(id)): "ID"
            case .send(.statement): "statement"
            case .finish(.commitInDoubt(.id(id), _, _)): "in doubt"
            default: "\(action)"
            }
        }
    }

    private func answer(_ machine: inout ForwardingMachine, _ end: ForwardingMachine.ReplyEnd = .fields([])) -> [String]
    {
        _ = machine.replyPartReceived(end)
        return names(machine.sessionStateReported(MasterSessionReport(pins: .transaction, lexicalMode: .standard)))
    }

    /// Returns a machine whose open transaction has begun to commit, and what it has sent for that.
    private func committing(at level: ForwardingLevel) -> (ForwardingMachine, [String]) {
        var machine = ForwardingMachine()
        let client = ForwardingMachine.ClientSettings(SessionState(roleChanges: 0), hasAccount: false)
        var execution = Execution(statement: Statement([], .withoutEffects), location: .master)
        _ = machine.execute(execution, for: client)
        _ = machine.connected()
        _ = machine.greetingAccepted(level: level)
        while !machine.isIdle { _ = answer(&machine) }
        execution.precedingSteps = [.commitID(id)]
        let sent = names(machine.execute(execution, for: client))
        return (machine, sent)
    }

    @Test func `the ID travels with the COMMIT, whose loss is then in doubt`() {
        var (machine, sent) = committing(at: .current)
        #expect(sent == ["options with the ID", "statement"])
        #expect(names(machine.connectionLost(reason: "test")) == ["disconnect", "in doubt"])
    }

    @Test func `a refused COMMIT is sent again behind its ID`() {
        var (machine, _) = committing(at: .current)
        #expect(answer(&machine, .error(.transactionGone(id))) == ["ID"])
        #expect(answer(&machine) == ["statement"])
        #expect(names(machine.connectionLost(reason: "test")) == ["disconnect", "in doubt"])
    }

    @Test func `a transaction is lost if the master answers that its database is down, whatever state it reports`() {
        for level in [ForwardingLevel.current, .fencedRecovery] {
            var (machine, _) = committing(at: level)
            #expect(machine.replyPartReceived(.error(ReplyError(.databaseDown, "test"))) == .discard)
            let actions = machine.sessionStateReported(MasterSessionReport(pins: [], lexicalMode: .standard))
            #expect(names(actions) == ["disconnect", "\(ForwardingMachine.Action.finish(.stateLost))"])
        }
    }

    @Test func `a login that meets the master without its database may be tried again`() {
        var machine = ForwardingMachine()
        _ = machine.logIn(LoginOptions(), database: nil)
        _ = machine.connected()
        _ = machine.greetingAccepted(level: .current)
        let retry = ForwardingMachine.Action.finish(.masterUnreachable("its database is down"))
        #expect(answer(&machine, .error(ReplyError(.databaseDown, "test"))) == ["disconnect", "\(retry)"])
    }

}
