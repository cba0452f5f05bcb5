import CampaignCore
import ClusterHarness
import Glibc

/// A node that does nothing for a while, and does not know it.
struct Pause: Blow {
    let node: NodeProcess

    func strike() { node.signal(SIGSTOP) }
    func end() { node.signal(SIGCONT) }
}

/// A database that takes connections and answers nothing, while its node is well.
struct HangDatabase: Blow {
    let node: NodeProcess
    private var pid: Int32?

    init(node: NodeProcess) { self.node = node }

    mutating func strike() throws(Failure) {
        pid = node.signalDatabase(SIGSTOP)
        guard pid != nil else { throw Failure("node \(node.number) has no database to be stopped") }
    }

    /// Its node may have ended it meanwhile, and started another.
    func end() { if let pid, Processes.isRunning(pid, with: node.data) { kill(pid, SIGCONT) } }
}

/// Node and database as after a long stop of their whole machine, with a transaction open on the master that a client
/// began on this slave.
struct Freeze: Blow {
    /// So long the master may keep the locks of a node that it does not hear.
    private static let lockedMsMax = 15_000

    let node: NodeProcess
    let master: NodeProcess
    private var client: Client?
    private var violation: Violation?

    init(node: NodeProcess, master: NodeProcess) {
        self.node = node
        self.master = master
    }

    mutating func prepare() throws(Failure) {
        guard node !== master else { return }
        var begun: Client?
        try insist("no transaction can be begun on node \(node.number)") {
            do throws(NoReply) {
                let client = try Client(node.address, secondsMax: 30)
                for statement in ["BEGIN", "UPDATE campaign.held SET n = -1"] { try client.ok(statement) }
                begun = client
                return nil
            } catch {
                return error.explanation
            }
        }
        client = begun
    }

    func strike() {
        node.signal(SIGSTOP)
        node.signalDatabase(SIGSTOP)
    }

    mutating func last(milliseconds: Int) throws(Failure) {
        let struckMs = Clock.nowMs
        if client != nil,
            let explanation = try wait(milliseconds: Self.lockedMsMax, until: { [master] in lockWords(of: master) })
        {
            violation = Violation(
                .harm,
                nil,
                """
                \(Self.lockedMsMax) ms after node \(node.number) froze, a row that its client had changed is locked \
                still: \(explanation)
                """
            )
        }
        try hold(milliseconds: milliseconds - (Clock.nowMs - struckMs))
    }

    private func lockWords(of master: NodeProcess) -> String? {
        do throws(NoReply) {
            return try Client(master.address).run("UPDATE campaign.held SET n = n + 1").error.map {
                "\($0.code) \($0.message)"
            }
        } catch {
            return error.explanation
        }
    }

    func end() {
        node.signalDatabase(SIGCONT)
        node.signal(SIGCONT)
    }

    /// What was undone behind its back must not look committed to the client.
    func harm() -> Violation? {
        guard violation == nil, let client, let reply = try? client.run("COMMIT"), reply.error == nil else {
            return violation
        }
        return Violation(
            .harm,
            nil,
            """
            node \(node.number) says of a transaction that was undone while it was frozen that it is committed: \
            \(reply.explanation)
            """
        )
    }
}
