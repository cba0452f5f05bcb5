/// A write that a client tried once.
package struct Write: Equatable, Sendable {
    package enum What: Equatable, Sendable {
        /// A row of the register table.
        case insert
        /// Money from one account to another, and the row that tells it.
        case transfer(Transfer)
    }

    /// Unique among all writes, from 1 on.
    package let value: Int
    package let what: What
    /// The node that was asked.
    package let node: Int
    package let beganMs: Int
    /// Its transaction has an id, so that `.outcome` tells what became of it.
    package let hasID: Bool
    /// Nil: still under way, so as unknown as one without an answer.
    package fileprivate(set) var endedMs: Int?
    package fileprivate(set) var outcome = Outcome.unknown
    /// The reply, or why there was none.
    package fileprivate(set) var reply = "no reply yet"

    package var isTransfer: Bool { what != .insert }

    /// The GTID of an acknowledged write. Only the text protocol reports it.
    package var gtid: String? {
        outcome == .acknowledged && reply.hasPrefix("OK gtid=") ? String(reply.dropFirst("OK gtid=".count)) : nil
    }
    private var sequence: UInt64? { gtid?.split(separator: "-").last.flatMap { UInt64($0) } }

    /// Whether this write, if it was committed, is `other` or precedes it in the log. Nil if neither GTIDs nor times
    /// decide it.
    func isOrdered(upTo other: Write) -> Bool? {
        if let sequence, let last = other.sequence { return sequence <= last }
        if outcome == .acknowledged, let endedMs, endedMs < other.beganMs { return true }
        return beganMs > other.endedMs ?? .max ? false : nil
    }

    package var explanation: String {
        let end = endedMs.map { "ended at \($0) ms" } ?? "not ended"
        return
            """
            \(isTransfer ? "transfer" : "insert") \(value), \(outcome.rawValue), asked of node \(node), begun at \
            \(beganMs) ms, \(end): \(reply)
            """
    }

    mutating func end(_ outcome: Outcome, _ reply: String, nowMs: Int) {
        precondition(endedMs == nil, "a write ends once")
        self.outcome = outcome
        self.reply = reply
        endedMs = nowMs
    }
}

/// What a transfer does.
package struct Transfer: Hashable, Sendable {
    package let source: Int
    package let target: Int
    package let amount: Int

    package init(from source: Int, to target: Int, _ amount: Int) {
        self.source = source
        self.target = target
        self.amount = amount
    }
}
