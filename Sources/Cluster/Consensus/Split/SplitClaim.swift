package import ClusterModel

/// The facts with which the master of a forced side asks an excluded node to join it.
package struct SplitClaim: Equatable, Codable, Sendable {
    package let epoch: Epoch
    /// The time since the forced promotion. Nil if the clock has been set back.
    package let ageMs: Int?
    /// The sequence number of the forced side's last entry that a client may have written, or nil if there is none.
    package let lastWrite: UInt64?
    package let history: LogHistory

    package init(epoch: Epoch, ageMs: Int?, lastWrite: UInt64?, history: LogHistory) {
        self.epoch = epoch
        self.ageMs = ageMs
        self.lastWrite = lastWrite
        self.history = history
    }

    /// After a final promotion, the claim says that clients have written and that no master has served throughout. No
    /// rule then asks the forced side to give way, unless the other side was forced later.
    package func stated(for split: Split) -> SplitClaim {
        split.isFinal ? SplitClaim(epoch: epoch, ageMs: nil, lastWrite: UInt64(Int64.max), history: history) : self
    }
}

/// An excluded node's answer to a `SplitClaim`.
package enum SplitVerdict: String, Codable, Sendable {
    /// The node joins the forced side.
    case join
    /// The node joins once the forced master leads an epoch after the node's own.
    case outbid
    /// The node's master decides, or the node can't decide yet.
    case wait
    /// The node may have acknowledged writes that the forced side lacks, and no client has written there. Neither side
    /// gives way.
    case keepsWrites
    /// The node is a master that has served since before the promotion, and has acknowledged writes that the forced
    /// side lacks.
    case yield
    /// The node is a working master. The forced side gives way if it still has no client's write.
    case yieldIfUnwritten
}

extension LogHistory {
    /// Returns the sequence number of the last entry after `sequence` that a master of `epoch` or later wrote, and that
    /// is not an epoch marker.
    package func lastWrite(after sequence: UInt64, since epoch: Epoch) -> UInt64? {
        for index in runs.indices.reversed() {
            let run: Run = runs[index]
            guard run.lastSequence > sequence else { return nil }
            let written: Epoch = run.end.gtid?.epoch ?? .first
            let isMarkerOnly: Bool =
                written > .first && (index > 0 || isComplete)
                && run.lastSequence == (index > 0 ? runs[index - 1].lastSequence : 0) + 1
            if written >= epoch, !isMarkerOnly { return run.lastSequence }
        }
        return nil
    }

    /// Returns the forced side's last entry that a client may have written.
    ///
    /// - Parameters:
    ///   - inheritedEnd: The end of the log when this master began to lead. An entry up to there counts unless it is
    ///     known not to be a client's.
    ///   - unwrittenThrough: A position up to which the forced side is known to have had no client's write.
    ///   - lastClientCommit: The last commit of a client on this master.
    package func lastClientWrite(
        in split: Split,
        inheritedEnd: Position,
        unwrittenThrough: Position?,
        lastClientCommit: Position?
    ) -> UInt64? {
        if let lastClientCommit { return max(lastClientCommit.sequence, inheritedEnd.sequence + 1) }
        var inherited: LogHistory = self
        inherited.truncate(to: inheritedEnd)
        return inherited.lastWrite(
            after: unwrittenThrough.flatMap { contains($0) ? $0.sequence : nil } ?? 0,
            since: split.firstEpoch
        )
    }
}
