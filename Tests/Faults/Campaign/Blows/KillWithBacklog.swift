import ClusterHarness
import Glibc

/// Gives the slaves something that is slow to apply, and then kills a node.
struct KillWithBacklog: Blow {
    enum Cause { case bulkChange, blockedDDL, slowSlaves }

    private let cause: Cause
    private let victim: NodeProcess, master: NodeProcess, slaves: [NodeProcess]
    private var readers: [Client] = []

    init(_ cause: Cause, victim: NodeProcess, master: NodeProcess, slaves: [NodeProcess]) {
        self.cause = cause
        self.victim = victim
        self.master = master
        self.slaves = slaves
    }

    mutating func prepare() throws(Failure) {
        switch cause {
        case .bulkChange: _ = try run(["UPDATE campaign.keyless SET n = n + 1"], on: master)
        case .blockedDDL:
            // A slave that pauses for a base backup would let the master answer, where the reader would block the DDL.
            let statements = [".consistency local", "START TRANSACTION READ ONLY", "SELECT * FROM campaign.held"]
            for slave in slaves { readers += try run(statements, on: slave) }
            _ = try run(["ALTER TABLE campaign.held COMMENT '\(Clock.nowMs)'"], on: master)
        case .slowSlaves:
            for _ in 0..<30 {
                let pids = slaves.compactMap { $0.signalDatabase(SIGSTOP) }
                pause(milliseconds: 98)
                for pid in pids { kill(pid, SIGCONT) }
                try hold(milliseconds: 2)
            }
        }
    }

    /// Returns the client, which keeps its transaction open.
    private func run(_ statements: [String], on node: NodeProcess) throws(Failure) -> [Client] {
        var clients: [Client] = []
        try insist("node \(node.number) does not run \(statements)") {
            do throws(NoReply) {
                let client = try Client(node.address, secondsMax: 30)
                for statement in statements { try client.ok(statement) }
                clients = [client]
                return nil
            } catch {
                return error.explanation
            }
        }
        return clients
    }

    func strike() { victim.kill() }

    mutating func end() throws(Failure) {
        readers = []
        try victim.launch()
    }
}
