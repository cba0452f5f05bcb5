import ClusterModel
import Consensus
import EventLoop
import Master
import NodeCore
import NodeLogging
import PeerTransport
import Replication
import TextProtocol

/// A master whose database can't do its work: it hands over to a slave whose database can, again and again until one takes over.
///
///     a full disk                  first as an operator would change the master; where commits hang in the database, at once
///     no answer                    at once: nothing can be waited for
///     can't apply, does not start  it was elected since it has most of the log: at once, to one that has all of it by now
///
/// What the master's database holds and no other node has was never acknowledged; it is taken back as after any other change of master.
@LoopActor final class UnfitMaster {
    private static let againMs = 2000

    private struct Trouble {
        let state: String
        let words: String
        var canWait = false
    }

    private unowned let node: Node
    private var lastState: String?
    private var triedMs: Int?
    private var hasAsked = false
    private var lastRefusal: String?

    init(_ node: Node) { self.node = node }

    private var trouble: Trouble? {
        if let found = node.probe.trouble {
            let isFull = if case .full = found { true } else { false }
            return Trouble(state: found.stateWord, words: found.words, canWait: isFull)
        }
        return node.master?.takeover?.cause.map { Trouble(state: "apply-failed", words: $0) }
    }

    /// To be called every half second.
    func look() {
        guard let trouble else { return recovered() }
        if lastState != trouble.state { node.log.record("the database can't do its work", ["why": trouble.words], as: .error) }
        lastState = trouble.state
        guard let master = node.master, node.electsByItself, !node.isPaused, node.change == nil, isDue else { return }
        guard let heir = master.heir else { return refuse("no slave that has everything can do it either; .nodes tells their states") }
        triedMs = EventLoop.nowMs()
        if trouble.canWait, !hasAsked, node.role == .master { return ask(heir) }
        node.log.record("handing over to a node whose database works", ["to": "\(heir.id)@\(heir.address)", "why": trouble.words], as: .warning)
        node.elections.handOver(to: heir.id, waitedMs: node.probe.silentMs, trouble: trouble.words)
    }

    private var isDue: Bool { triedMs.map { EventLoop.nowMs() - $0 >= Self.againMs } ?? true }

    private func ask(_ heir: Member) {
        hasAsked = true
        node.switchOver(to: heir.id) { [weak self] result in if case .failure = result { self?.triedMs = nil } }
    }

    private func refuse(_ why: String) {
        if lastRefusal != why { node.log.warning("this master can't hand over", ["why": why]) }
        lastRefusal = why
    }

    private func recovered() {
        if lastState != nil { node.log.record("the database does its work again") }
        (lastState, triedMs, lastRefusal) = (nil, nil, nil)
        hasAsked = false
    }
}
