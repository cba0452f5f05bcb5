package import ClusterModel

/// The writers of a log, oldest first, each with its last sequence number, as far back as is known. Mirrors MariaDB's
/// `gtid_binlog_state`.
///
/// A writer is one node in one epoch, so its transactions are contiguous. Two logs that contain the same GTID are
/// identical up to it.
package struct LogHistory: Hashable, Sendable {
    /// Consecutive transactions of one writer.
    package struct Run: Hashable, Sendable {
        package let serverID: UInt32
        package fileprivate(set) var lastSequence: UInt64

        package init(server: UInt32, last: UInt64) {
            self.serverID = server
            self.lastSequence = last
        }

        package var end: Position { Position(GTID(domain: 0, server: serverID, sequence: lastSequence)) }
    }

    package private(set) var runs: [Run] = []
    /// Whether the history reaches back to the log's first transaction.
    package private(set) var isComplete: Bool
    /// Bounds the history: if an external master's sessions log under different server IDs, every transaction can begin
    /// a new run.
    static let runsMax = 4096

    /// Creates a history with no runs. If complete, it describes an empty log.
    package init(isComplete: Bool) { self.isComplete = isComplete }

    /// Returns nil if the runs cannot describe a log: sequence numbers must increase, and adjacent runs must have
    /// different writers.
    package init?(_ runs: [Run], isComplete: Bool) {
        for (a, b) in zip(runs, runs.dropFirst()) where a.lastSequence >= b.lastSequence || a.serverID == b.serverID {
            return nil
        }
        self.runs = runs
        self.isComplete = isComplete
    }

    /// Creates a history from a GTID list such as `gtid_binlog_state` (each writer's last GTID, in any order). An empty
    /// list is an empty log.
    ///
    /// Only domain 0 counts. If the sequence numbers cannot belong to one log, only the highest is used: incomplete,
    /// but never wrong.
    package init(state: [GTID]) {
        var runs: [Run] = []
        for gtid in state.filter({ $0.domain == 0 }).sorted(by: { $0.sequence < $1.sequence }) {
            if runs.last?.serverID == gtid.serverID { runs.removeLast() }
            runs.append(Run(server: gtid.serverID, last: gtid.sequence))
        }
        self =
            LogHistory(runs, isComplete: state.isEmpty) ?? LogHistory(runs.suffix(1), isComplete: false)
            ?? LogHistory(isComplete: false)
    }

    /// The last transaction of each run, in order. A binlog file's GTID list describes the preceding files in this
    /// form.
    package var gtidState: [GTID] { runs.compactMap(\.end.gtid) }

    package var end: Position { runs.last?.end ?? .start }

    /// Whether the log contains this exact transaction, as far as is known. Every log contains the start position.
    package func contains(_ position: Position) -> Bool {
        guard let gtid = position.gtid else { return true }
        guard let index = runs.firstIndex(where: { $0.lastSequence >= gtid.sequence }) else { return false }
        return runs[index].serverID == gtid.serverID
    }

    /// Whether the log is certain to contain a different transaction with this sequence number.
    package func contradicts(_ position: Position) -> Bool {
        guard let gtid = position.gtid, let index = runs.firstIndex(where: { $0.lastSequence >= gtid.sequence }) else {
            return false
        }
        return runs[index].serverID != gtid.serverID && (index > 0 || isComplete)
    }

    package mutating func append(_ gtid: GTID) {
        precondition(gtid.sequence > end.sequence, "a log's sequence grows")
        if runs.last?.serverID == gtid.serverID {
            runs[runs.count - 1].lastSequence = gtid.sequence
        } else {
            runs.append(Run(server: gtid.serverID, last: gtid.sequence))
        }
        if runs.count > Self.runsMax {
            runs.removeFirst(Self.runsMax / 2)
            isComplete = false
        }
    }

    /// Returns this history extended by an open-ended run of the leader `server`. A leader has every transaction that
    /// it ever wrote.
    package func ledByWriter(by server: UInt32) -> LogHistory {
        var led = self
        led.append(GTID(domain: 0, server: server, sequence: .max))
        return led
    }

    /// The last writer that has written more than its epoch's marker, and all writers after it.
    package var writersSinceLastWrite: Set<UInt32> {
        let sequence: UInt64 = lastWrite(after: 0, since: .first) ?? 0
        return Set(runs.filter { $0.lastSequence >= sequence }.map(\.serverID))
    }

    /// Truncates the history after `position`, which must be an entry of the log.
    package mutating func truncate(to position: Position) {
        while let last = runs.last, last.lastSequence > position.sequence {
            runs.removeLast()
            guard last.serverID == position.gtid?.serverID else { continue }
            runs.append(Run(server: last.serverID, last: position.sequence))
        }
    }

    /// Returns the last entry common to this log (a leader's) and a follower's, after which replication resumes.
    /// Returns nil if none is known; the follower must then be rebuilt from a snapshot.
    package func resumePoint(for follower: LogHistory) -> Position? {
        for run in follower.runs.reversed() {
            guard let own = runs.last(where: { $0.serverID == run.serverID }) else { continue }
            // Both logs have the same transactions of this writer up to the lower of the two sequence numbers.
            return Run(server: run.serverID, last: min(run.lastSequence, own.lastSequence)).end
        }
        // Failover Rule 8: a log with nothing in common is rebuilt, never patched.
        return isComplete && follower.isComplete ? .start : nil
    }
}
