/// One run of a master's database. Within it, the database generates no AUTO_INCREMENT value twice.
package struct MasterTerm: Hashable, Sendable {
    package let rawValue: UInt64

    package init(rawValue: UInt64) { self.rawValue = rawValue }

    /// - Parameter run: a random number that tells the runs of one epoch apart.
    package init(serverID: UInt32, run: UInt32) { rawValue = UInt64(serverID) << 32 | UInt64(run) }

    /// The server ID under which the master writes in this term.
    package var serverID: UInt32 { UInt32(rawValue >> 32) }
}

/// The time that a replay may take after a handover. A switchover waits for a transaction that would need longer.
package let handoverReplayMsMax: Int = 5000
