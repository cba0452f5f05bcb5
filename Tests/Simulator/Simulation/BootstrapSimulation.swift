import Consensus

/// Runs `PeerBootstrap` on nodes that start in any order, crash and lose their disks, over a network that delays and
/// loses messages.
///
/// It checks that members of two clusters never exist at the same time, and that all nodes form one cluster once the
/// faults end.
package struct BootstrapSimulation {
    /// A rule that is broken on purpose, to show that the checks notice.
    package enum Defect: CaseIterable, Sendable {
        case majoritySuffices, anyNodeFounds, joiningNodeSaysEmpty, oneRoundSuffices
    }

    private enum Phase: Equatable {
        case down
        case asking([PeerBootstrap.Answer?])
        case joining(through: Int)
        case serving
    }

    private struct Node {
        var phase = Phase.down
        /// The cluster that the data directory belongs to.
        var cluster: Int?
        /// Messages for an earlier round or process are lost with their connections.
        var round = 0
        var process: UInt64 = 0
        var machine = PeerBootstrap(earlierPeerCount: 0, votes: false)
    }

    private enum Body {
        case question, answer(PeerBootstrap.Answer), hello, welcome(cluster: Int)
    }

    private typealias Message = (from: Int, to: Int, round: Int, body: Body)

    private var random: SplitMix64
    private var nodes: [Node]
    private var messages: [Message] = []
    private var lateMessages: [(due: Int, message: Message)] = []
    private var clusterCount = 0
    /// Whether some messages are very late, and timeouts long enough to wait for them. A round's answers then describe
    /// different moments.
    private let hasSlowNetwork: Bool
    private let defect: Defect?

    /// Returns the first property that failed, or nil.
    package static func run(seed: UInt64, defect: Defect? = nil) -> String? {
        var simulation = BootstrapSimulation(
            random: SplitMix64(seed: seed),
            nodes: Array(repeating: Node(), count: 2 + Int(seed % 4)),
            hasSlowNetwork: seed % 5 < 3,
            defect: defect
        )
        for step in 0..<20_000 {
            simulation.step(step, crashesPerThousand: step < 1500 ? 2 << Int(seed / 4 % 6) : 0)
            if Set(simulation.nodes.compactMap(\.cluster)).count > 1 { return "two clusters exist at step \(step)" }
            if step >= 1500, simulation.nodes.allSatisfy({ $0.phase == .serving }) { return nil }
        }
        return "the nodes did not form a cluster after the faults ended"
    }

    private mutating func step(_ number: Int, crashesPerThousand: Int) {
        let index = random.number(in: nodes.indices)
        let dice = random.number(in: 0..<100)
        let isSlow = hasSlowNetwork && crashesPerThousand > 0
        messages += lateMessages.filter { $0.due == number }.map(\.message)
        lateMessages.removeAll { $0.due == number }
        if random.number(in: 0..<1000) < crashesPerThousand {
            crash(index, losesDisk: dice < 80)
        } else if dice < 6 || messages.isEmpty {
            if isSlow, nodes[index].phase != .down, random.number(in: 0..<50) > 0 { return }
            timerFired(index)
        } else {
            let message = messages.remove(at: random.number(in: messages.indices))
            if isSlow, dice >= 90 { return lateMessages.append((number + random.number(in: 1..<80), message)) }
            if crashesPerThousand == 0 || dice >= 10 { deliver(message) }
        }
    }

    private mutating func crash(_ index: Int, losesDisk: Bool) {
        nodes[index] = Node(cluster: losesDisk ? nil : nodes[index].cluster, round: nodes[index].round + 1)
    }

    private func others(of index: Int) -> [Int] { nodes.indices.filter { $0 != index } }

    private mutating func timerFired(_ index: Int) {
        switch nodes[index].phase {
        case .down where nodes[index].cluster != nil: nodes[index].phase = .serving
        case .down:
            nodes[index].process = random.next()
            nodes[index].machine = PeerBootstrap(earlierPeerCount: defect == .anyNodeFounds ? 0 : index)
            ask(index)
        case .asking(let answers): decide(index, answers.map { $0 ?? .undecided })
        // A node that has not been admitted in time restarts.
        case .joining: crash(index, losesDisk: false)
        case .serving: break
        }
    }

    private mutating func ask(_ index: Int) {
        nodes[index].round += 1
        nodes[index].phase = .asking(others(of: index).map { _ in nil })
        messages += others(of: index).map { (index, $0, nodes[index].round, .question) }
    }

    private mutating func decide(_ index: Int, _ answers: [PeerBootstrap.Answer]) {
        let hasMajority = 2 * (answers.count { $0 != .undecided } + 1) > nodes.count
        let counted =
            defect == .majoritySuffices && hasMajority
            ? answers.map { $0 == .undecided ? .empty(process: 0) : $0 } : answers
        if defect == .oneRoundSuffices { _ = nodes[index].machine.roundEnded(counted) }
        switch nodes[index].machine.roundEnded(counted) {
        case .wait: ask(index)
        case .bootstrap:
            clusterCount += 1
            nodes[index].phase = .serving
            nodes[index].cluster = clusterCount
        case .join(let other):
            nodes[index].phase = .joining(through: others(of: index)[other])
            messages.append((index, others(of: index)[other], nodes[index].round, .hello))
        }
    }

    private mutating func deliver(_ message: Message) {
        let node = nodes[message.to]
        let reply = { (body: Body) -> Message in (message.to, message.from, message.round, body) }
        switch (message.body, node.phase) {
        case (.question, .asking): messages.append(reply(.answer(.empty(process: node.process))))
        case (.question, .joining):
            messages.append(
                reply(.answer(defect == .joiningNodeSaysEmpty ? .empty(process: node.process) : .undecided))
            )
        case (.question, .serving): messages.append(reply(.answer(.member)))
        case (.hello, .serving): if let cluster = node.cluster { messages.append(reply(.welcome(cluster: cluster))) }
        case (.answer(let answer), .asking(var answers)) where message.round == node.round:
            answers[message.from - (message.from > message.to ? 1 : 0)] = answer
            nodes[message.to].phase = .asking(answers)
            if !answers.contains(nil) { decide(message.to, answers.compactMap(\.self)) }
        case (.welcome(let cluster), .joining) where message.round == node.round:
            nodes[message.to].phase = .serving
            nodes[message.to].cluster = cluster
        case (.question, _), (.hello, _), (.answer, _), (.welcome, _): break
        }
    }
}
