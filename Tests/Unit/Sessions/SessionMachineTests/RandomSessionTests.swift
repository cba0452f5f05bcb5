import ClusterModel
import Consensus
import Testing

@testable import SessionMachine

/// A client sends transactions and single statements, pipelined or not and heedless of errors, while faults strike at
/// random.
@Suite struct RandomSessionTests {
    private static let singles = [
        "SELECT 1", "INSERT INTO t VALUES (1)", "SET time_zone = '+01:00'", "SET @a = 1", "not SQL",
    ]

    @Test(arguments: 0..<8 as Range<UInt64>)
    func `every request gets exactly one reply, and no statement of a lost transaction runs`(_ batch: UInt64) {
        var ran = 0
        var refused = 0
        for seed in batch * 50..<(batch + 1) * 50 {
            var dice = SplitMix64(seed: seed)
            var session = SimulatedSession(
                Bool.random(using: &dice) ? .master : .slave,
                isDriver: Bool.random(using: &dice)
            )
            session.meddle = { Self.deliverStrayEvents(to: &$0, during: $1, $2) }
            var history: [String] = []

            func send(_ sql: String) -> [SimulatedSession.Run] {
                history += [Self.disturb(&session, &dice), sql].compactMap { $0 }
                let isPipelined = Bool.random(using: &dice)
                let replies = session.send(sql, pipelined: isPipelined)
                #expect(replies.count == 1, "seed \(seed): \(history)")
                return session.runs.filter { $0.request == session.request }
            }

            for _ in 0..<10 {
                guard Bool.random(using: &dice) else {
                    let sql = Self.singles.randomElement(using: &dice) ?? ""
                    #expect(
                        send(sql).count <= 1 || !sql.hasPrefix("INSERT"),
                        "seed \(seed): a write ran twice: \(history)"
                    )
                    continue
                }
                _ = send("BEGIN")
                let transaction = session.request
                for _ in 0..<Int.random(in: 1...3, using: &dice) {
                    let runs = send("INSERT INTO t VALUES (2)")
                    #expect(
                        runs.count <= 1 && runs.allSatisfy { $0.transaction == transaction },
                        "seed \(seed): \(history)"
                    )
                    if runs.isEmpty { refused += 1 } else { ran += 1 }
                }
                if Bool.random(using: &dice) { _ = send("COMMIT") }
                // A client ends a transaction that failed, and waits for the reply, before it goes on.
                session.node.notReadyError = nil
                session.node.writeRefusal = nil
                session.node.delaysNewWrites = false
                session.node.knowsMaster = true
                for _ in 0..<2 { #expect(session.send("ROLLBACK").count == 1) }
                history.append("ROLLBACK")
            }
        }
        #expect(ran > 50 && refused > 50, "the sequences cover both fates")
    }

    private static func disturb(_ session: inout SimulatedSession, _ dice: inout SplitMix64) -> String? {
        let event = Int.random(in: 0..<30, using: &dice)
        switch event {
        case 0: session.changeRole()
        case 1: session.loseMaster()
        case 2: session.node.knowsMaster.toggle()
        case 3: session.node.delaysNewWrites.toggle()
        case 4: session.node.notReadyError = session.node.notReadyError == nil ? ReplyError(.databaseDown, "test") : nil
        case 5: session.node.writeRefusal = session.node.writeRefusal == nil ? ReplyError(.noQuorum, "test") : nil
        case 6: session.machine.markKilled(request: session.request + 1)
        case 7:
            session.machine.readPolicy.consistency = ReadConsistency.allCases.randomElement(using: &dice) ?? .session
        case 8...11:
            session.fault = SimulatedSession.Fault.allCases.randomElement(using: &dice)
            session.outcomes = [[nil, .committed(nil)], [.notCommitted], []].randomElement(using: &dice) ?? []
        default: return nil
        }
        return session.fault.map { "<\($0)>" } ?? "<event \(event)>"
    }

    /// Late timers and callbacks of earlier statements must not produce a second reply.
    private static func deliverStrayEvents(
        to machine: inout SessionMachine,
        during pending: SessionMachine.Action,
        _ context: SessionContext
    ) {
        var actions: [SessionMachine.Action] = []
        switch pending {
        case .execute:
            actions =
                machine.backoffEnded(context) + machine.positionWaitEnded(isReached: true, context)
                + machine.commitLookedUp(.open, context)
        case .split, .backOff, .awaitGracePeriod, .awaitAdmission, .classify, .lookUpCommit, .claimLocks,
            .resumeSession, .endForLostLocks, .reply:
            actions = machine.executionEnded(.succeeded(), context) + machine.stalenessMeasured(0, context)
        case .confirmPosition, .awaitPosition, .measureStaleness, .explainUnavailability, .checkSyntax, .adjust: break
        }
        #expect(actions.isEmpty)
    }
}
