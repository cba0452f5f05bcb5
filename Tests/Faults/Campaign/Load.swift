import CampaignCore
import ClusterHarness
import ClusterModel
import Dispatch
import Glibc
import Synchronization

/// Clients on all nodes, each on a thread of its own at a bounded rate, that write down what they do.
final class Load: Sendable {
    /// One client: what it does in a turn, and how often.
    private struct Worker: Sendable {
        /// Where it stays as long as it is well there: so there are clients on every node.
        let home: Int
        /// Between two turns.
        let everyMs: Int
        /// Sent first on each connection.
        var opening: String?
        /// By MariaDB's own protocol.
        var isDriver = false
        /// False: an error was told, go slower.
        let turn: @Sendable (Visit) throws(NoReply) -> Bool
    }

    /// One connection, as long as it lasts.
    final class Visit {
        let client: any Requester
        let node: Int
        var session: History.Session
        var turns = 0

        init(_ client: any Requester, node: Int) {
            self.client = client
            self.node = node
            session = History.Session(node: node)
        }
    }

    /// Whoever had to leave its own node looks whether it is back after so long.
    private static let awayMsMax = 1_500
    /// So many failed turns in a row make it leave.
    private static let failuresMax = 20
    private static let pauseAfterErrorMs = 100

    let history = Mutex(History())
    private let nodes: [(address: NodeAddress?, driverSocket: String)]
    private let login: DriverClient.Login
    private let nodeCount: Int
    /// The time at which a driver's last acknowledged write began, for each node and gateway.
    private let driverWriteMs: Mutex<[Int: Int]> = Mutex([:])
    /// The last error that ended a client's connection to each node or gateway, or prevented it.
    private let lastErrors: Mutex<[Int: String]> = Mutex([:])
    private let isOver = Atomic(false)
    private let group = DispatchGroup()

    /// The gateways have the numbers after the nodes'.
    init(on nodes: [NodeProcess], gateways: [NodeProcess]) {
        nodeCount = nodes.count
        self.nodes = (nodes + gateways).map { ($0.address, $0.driverSocket) }
        login = DriverClient.Login(user: "campaign")
    }

    /// Runs only the clients of gateways.
    init(gatewaySockets: [String], login: DriverClient.Login) {
        nodeCount = 0
        nodes = gatewaySockets.map { (nil, $0) }
        self.login = login
    }

    /// Describes a node or gateway that has acknowledged no driver's write that began after this time.
    func idleEndpoint(sinceMs: Int) -> String? {
        (1...nodes.count).first { number in driverWriteMs.withLock { $0[number] ?? -1 } < sinceMs }.map { number in
            let name: String = number > nodeCount ? "gateway \(number - nodeCount)" : "node \(number)"
            return
                """
                \(name) has acknowledged no driver's write (last connection error: \
                \(lastErrors.withLock { $0[number] ?? "none" }))
                """
        }
    }

    func start() {
        for gateway in nodeCount + 1...nodes.count {
            begin(
                Worker(home: gateway, everyMs: 20, isDriver: true) { visit throws(NoReply) in
                    try self.insert(visit, hasID: false)
                }
            )
            begin(
                Worker(home: gateway, everyMs: 60, isDriver: true) { visit throws(NoReply) in try self.transfer(visit) }
            )
            begin(
                Worker(home: gateway, everyMs: 60, isDriver: true) { visit throws(NoReply) in
                    try self.read(visit, .session)
                }
            )
        }
        for node in 1..<nodeCount + 1 {
            for isDriver in [false, true] {
                for hasID in [false, true] {
                    begin(
                        Worker(home: node, everyMs: 20, isDriver: isDriver) { visit throws(NoReply) in
                            try self.insert(visit, hasID: hasID)
                        }
                    )
                }
                begin(
                    Worker(home: node, everyMs: 60, isDriver: isDriver) { visit throws(NoReply) in
                        try self.transfer(visit)
                    }
                )
            }
            begin(Worker(home: node, everyMs: 100) { visit throws(NoReply) in try self.watchRole(visit) })
            for promise in History.Promise.allCases {
                begin(
                    Worker(home: node, everyMs: 60, opening: ".consistency \(promise.rawValue)") {
                        visit throws(NoReply) in
                        try self.read(visit, promise)
                    }
                )
            }
        }
    }

    /// Ends it; false where a client does not come to its end.
    func stop() -> Bool {
        isOver.store(true, ordering: .relaxed)
        return group.wait(timeout: .now() + .seconds(Client.replySecondsMax * 5)) == .success
    }

    // MARK: A client's life

    private func begin(_ worker: Worker) {
        DispatchQueue(label: "client").async(group: group) {
            var node = worker.home
            while !self.isOver.load(ordering: .relaxed) {
                var isWell: Bool = false
                do throws(NoReply) { isWell = try self.stay(worker, at: node) } catch {
                    self.lastErrors.withLock { $0[node] = error.explanation }
                }
                node = isWell || worker.home > self.nodeCount ? worker.home : node % self.nodeCount + 1
                pause(milliseconds: Self.pauseAfterErrorMs / 2)
            }
        }
    }

    /// False where it is refused again and again.
    private func stay(_ worker: Worker, at node: Int) throws(NoReply) -> Bool {
        let place = nodes[node - 1]
        let client: any Requester =
            if let address = place.address, !worker.isDriver { try Client(address) } else {
                try DriverClient(socket: place.driverSocket, login)
            }
        let visit = Visit(client, node: node)
        if let opening = worker.opening { try visit.client.ok(opening) }
        var failures = 0
        let untilMs = node == worker.home ? Int.max : Clock.nowMs + Self.awayMsMax
        while !isOver.load(ordering: .relaxed), failures < Self.failuresMax, Clock.nowMs < untilMs {
            visit.turns += 1
            let isWell = try worker.turn(visit)
            failures = isWell ? 0 : failures + 1
            pause(milliseconds: isWell ? worker.everyMs : Self.pauseAfterErrorMs)
        }
        return failures < Self.failuresMax
    }

    // MARK: Turns

    /// By which a node knows the write's transaction.
    static func id(of value: Int) -> String { "campaign-\(value)" }

    private func insert(_ visit: Visit, hasID: Bool) throws(NoReply) -> Bool {
        let value = history.withLock { $0.began(.insert, node: visit.node, hasID: hasID, nowMs: Clock.nowMs) }
        if hasID, try !go(through: [".id \(Self.id(of: value))"], value, visit) { return false }
        let isDone = try finish(value, "INSERT INTO campaign.registers (v) VALUES (\(value))", visit) == .acknowledged
        guard isDone, visit.turns % 5 == 0 else { return isDone }
        history.withLock { $0.wrote(value, &visit.session) }
        return try ask(history.withLock { $0.question(for: value, nowMs: Clock.nowMs) }, .session, visit)
    }

    private func transfer(_ visit: Visit) throws(NoReply) -> Bool {
        let accounts = (1...Tables.accounts).shuffled().prefix(2).sorted()
        let transfer = Transfer(from: accounts[0], to: accounts[1], Int.random(in: -50...50))
        let value = history.withLock { $0.began(.transfer(transfer), node: visit.node, nowMs: Clock.nowMs) }
        let steps = [
            "BEGIN",
            "UPDATE campaign.accounts SET balance = balance - \(transfer.amount) WHERE id = \(transfer.source)",
            "UPDATE campaign.accounts SET balance = balance + \(transfer.amount) WHERE id = \(transfer.target)",
            """
            INSERT INTO campaign.ledger (v, source, target, amount) VALUES (\(value), \(transfer.source), \
            \(transfer.target), \(transfer.amount))
            """,
        ]
        return try transact(steps, value, visit)
    }

    /// A row of so many bytes, written by a client of its own, who waits for long. Whether it is acknowledged.
    func insertLarge(_ bytes: Int, on node: NodeProcess) -> Bool {
        let value = history.withLock { $0.began(.insert, node: node.number, nowMs: Clock.nowMs) }
        do throws(NoReply) {
            let visit = Visit(try Client(node.address, secondsMax: 30), node: node.number)
            let steps = [
                "BEGIN", "INSERT INTO campaign.registers (v) VALUES (\(value))",
                "INSERT INTO campaign.large VALUES (\(value), REPEAT('x', \(bytes)))",
            ]
            return try transact(steps, value, visit)
        } catch {
            // Written down already, unless nobody could be asked.
            history.withLock {
                if $0[value]?.endedMs == nil { $0.ended(value, .refused, error.explanation, nowMs: Clock.nowMs) }
            }
            return false
        }
    }

    /// True when it is committed.
    private func transact(_ steps: [String], _ value: Int, _ visit: Visit) throws(NoReply) -> Bool {
        guard try go(through: steps, value, visit) else {
            try visit.client.ok(".reset")
            return false
        }
        guard try finish(value, "COMMIT", visit) != .acknowledged else { return true }
        try visit.client.ok(".reset")
        return false
    }

    /// What comes before the request that makes the write last; false where that must not be sent.
    private func go(through steps: [String], _ value: Int, _ visit: Visit) throws(NoReply) -> Bool {
        for step in steps {
            do throws(NoReply) {
                guard let error = try visit.client.run(step).error else { continue }
                giveUp(value, "\(error.code) \(error.message)")
                return false
            } catch {
                giveUp(value, error.explanation)
                throw error
            }
        }
        return true
    }

    /// Nobody was asked to commit, so nothing may stay.
    private func giveUp(_ value: Int, _ explanation: String) {
        history.withLock { $0.ended(value, .refused, "before COMMIT: \(explanation)", nowMs: Clock.nowMs) }
    }

    /// Asks for what makes a write last, and writes down what came of it.
    private func finish(_ value: Int, _ sql: String, _ visit: Visit) throws(NoReply) -> Outcome {
        do throws(NoReply) {
            let beganMs: Int = Clock.nowMs
            let reply = try visit.client.run(sql)
            let outcome = reply.error.map { Outcome(code: $0.code, message: $0.message) } ?? .acknowledged
            if outcome == .acknowledged, visit.client is DriverClient {
                driverWriteMs.withLock { $0[visit.node] = max($0[visit.node] ?? 0, beganMs) }
            }
            history.withLock { $0.ended(value, outcome, reply.explanation, nowMs: Clock.nowMs) }
            return outcome
        } catch {
            history.withLock { $0.ended(value, .unknown, error.explanation, nowMs: Clock.nowMs) }
            throw error
        }
    }

    private func read(_ visit: Visit, _ promise: History.Promise) throws(NoReply) -> Bool {
        guard visit.turns % 4 == 0 else {
            return try ask(history.withLock { $0.question(nowMs: Clock.nowMs) }, promise, visit)
        }
        let reply = try visit.client.run("SELECT SUM(balance) FROM campaign.accounts")
        guard let sum = (reply.rows.first?.first ?? nil).flatMap({ Int($0) }) else { return false }
        let wanted = Tables.accounts * Tables.initialBalance
        history.withLock { $0.addedUp(sum, wanted: wanted, node: visit.node, nowMs: Clock.nowMs) }
        return true
    }

    /// Who says that it is master, and in which epoch.
    private func watchRole(_ visit: Visit) throws(NoReply) -> Bool {
        let fields = try visit.client.run(".role").fields
        guard fields["role"] == "master", let epoch = Int(fields["epoch"] ?? "") else { return true }
        history.withLock { $0.led(visit.node, epoch: epoch, nowMs: Clock.nowMs) }
        return true
    }

    private func ask(_ question: History.Question, _ promise: History.Promise, _ visit: Visit) throws(NoReply) -> Bool {
        guard !question.values.isEmpty else { return true }
        let values = question.values.map { "\($0)" }.joined(separator: ", ")
        let reply = try visit.client.run("SELECT v FROM campaign.registers WHERE v IN (\(values))")
        guard reply.error == nil else { return false }
        let found = Set(reply.rows.compactMap { $0.first.flatMap { $0 }.flatMap { Int($0) } })
        history.withLock { $0.answered(question, found, promise, &visit.session, nowMs: Clock.nowMs) }
        return true
    }
}
