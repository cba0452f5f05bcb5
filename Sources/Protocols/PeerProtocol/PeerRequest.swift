package import AdminAPI
package import ClusterModel
package import Consensus
package import TableChecksums
package import Telemetry

/// Every request from one node to another, over a connection that began with `.peer <version>`. It travels as JSON.
///
/// The names of cases and fields are part of the protocol. A later release may add optional fields, and cases that a
/// `Feature` announces.
package enum PeerRequest: Equatable, Codable, Sendable {
    case election(ElectionRequest)
    case kill(SessionKill)
    /// Asks for the node's part of the process list.
    case processes
    case monitoring(MonitoringRequest), activity(ActivityRequest)
    case verify(VerifyRequest)
    /// An operator's dot command or request, which the sending node has authorized, and the operator's name for the
    /// audit log.
    case command(line: String, operatorName: String), admin(AdminRequest, operatorName: String)
    /// The master of this epoch asks for the member's copy of the cluster's configuration.
    case readConfiguration(epoch: Epoch)
    /// The master sends a new version. The reply is the member's copy afterwards.
    case storeConfiguration(ClusterConfiguration)
    /// A member asks its master for the present version, and for the entries that publish its own site and vote.
    case fetchConfiguration(copy: ClusterConfiguration, labels: [String: String?])
    /// The random name of the sending process. A node with the same data directory responds with that of its own
    /// process.
    case identify(instance: String)

    /// The version changes only if the meaning of an existing request or response does.
    package static let version = 1

    /// Whether the values are in the ranges that the receiver relies on.
    package var isWellFormed: Bool {
        switch self {
        case .election(let request): request.epoch.map { $0 <= WriterID.epochMax } ?? true
        case .monitoring(.digests(let most)): (1...MonitoringRequest.digestsMax).contains(most)
        case .monitoring(.incident(let time, let what, _)):
            Incident.broadcastEvents.contains(what) && time.utf8.count <= 32
        case .verify(let request): request.isWellFormed
        case .storeConfiguration(let copy), .fetchConfiguration(let copy, _): copy.isWithinLimits
        case .kill, .processes, .monitoring, .activity, .command, .admin, .readConfiguration, .identify: true
        }
    }
}

package enum PeerReply: Codable, Sendable {
    case election([ElectionReply])
    case killed(SessionKill.Outcome)
    case report(NodeReport)
    /// The rows of a table that a client has asked for, such as the process list.
    case rows([[String?]])
    case verify(VerifyReply), verifyFailed(VerifyError)
    case command(AdminResult.Presentation), admin(AdminReply), refused(code: String, message: String)
    case configuration(ClusterConfiguration)
    case instance(String)
    case sessions([SessionActivity])
    /// The responder's copy of each node's history, and why it cannot add to it.
    case activity([Int: ActivityReport], failure: String?)
    /// The node does not know the request, or cannot answer it now.
    case failed

    package var rows: [[String?]]? { if case .rows(let rows) = self { rows } else { nil } }
    package var report: NodeReport? { if case .report(let report) = self { report } else { nil } }
    package var configuration: ClusterConfiguration? {
        if case .configuration(let copy) = self, copy.isWithinLimits { copy } else { nil }
    }
}

/// A peer request about leadership.
package enum ElectionRequest: Equatable, Codable, Sendable {
    case vote(VoteRequest)
    /// The leader of this epoch asks the receiver to campaign immediately.
    case timeoutNow(Epoch)
    /// Sent before `timeoutNow`, for the receiver's audit log. `waitedMs` is how long writes have been delayed.
    /// `trouble` is the master's problem, or nil if an operator requested the handover.
    case announceHandover(waitedMs: UInt32, trouble: String?)
    /// The sender is the leader of this epoch.
    case announceLeader(Epoch)
    /// A newer member list.
    case memberList(String)
    case peerStatus
    /// The leader asks its witness to store the set of up-to-date nodes.
    case storeInSyncRecord(InSyncRecord)
    /// The master of a forced side asks an excluded node to join it.
    case claim(SplitClaim, memberList: String)
    /// The sender gives up the leadership, and its sessions will claim their locks on the next master.
    case announceLockClaims
    /// The sender has stepped down before it served under this server ID.
    case neverServed(writer: UInt32, predecessor: Predecessor)
    /// The sender's sessions have claimed their locks on the master of this epoch, or have given up.
    case lockClaimsSettled(Epoch)

    fileprivate var epoch: Epoch? {
        switch self {
        case .vote(let request): request.epoch
        case .timeoutNow(let epoch), .announceLeader(let epoch), .lockClaimsSettled(let epoch): epoch
        case .claim(let claim, _): claim.epoch
        case .announceHandover, .memberList, .peerStatus, .storeInSyncRecord, .announceLockClaims, .neverServed: nil
        }
    }
}

/// One part of the reply to an `ElectionRequest`.
package enum ElectionReply: Equatable, Codable, Sendable {
    case vote(VoteReply)
    case memberList(String)
    case peerStatus(PeerStatus)
    /// The responder's epoch.
    case epoch(Epoch)
    /// The set of up-to-date nodes, as a witness has stored it on disk.
    case inSyncRecord(InSyncRecord)
    /// The responder answers claims. It also says whether it has given way and not caught up yet, and which forced
    /// promotion it has left.
    case side(hasYielded: Bool, undone: WriterID?)
    /// The answer to a claim, with the responder's log.
    case verdict(SplitVerdict, history: LogHistory)

    /// Whether the epoch that the receiver would adopt is in range.
    package var isWellFormed: Bool {
        switch self {
        case .vote(let reply): max(reply.epoch, reply.requestedEpoch) <= WriterID.epochMax
        case .peerStatus(let status): status.epoch <= WriterID.epochMax
        case .epoch(let epoch): epoch <= WriterID.epochMax
        case .memberList, .inSyncRecord, .side, .verdict: true
        }
    }
}

/// A peer request for monitoring or administration.
package enum MonitoringRequest: Equatable, Codable, Sendable {
    case report
    /// Requests samples from the receiver's `Timeline`.
    case samples(afterMs: Int)
    case events
    case digests(most: Int)
    case sessions
    /// Pauses failover, so that only the given master campaigns automatically. Nil resumes failover.
    case pause(NodeID?)
    /// Clears the report of writes that were cut off. The response has a row if there was one.
    case acknowledge
    /// An event for the receiver's audit log. The details are JSON.
    case incident(time: String, what: String, details: String)
    /// The sender restarts on an operator's command. The time is that of its present process's start.
    case restarting(startedAtUnixMs: Int)

    package static let digestsMax = 200
}

/// A peer request about what statements do, and where their time went.
package enum ActivityRequest: Equatable, Codable, Sendable {
    case now
    /// A part of the sender's history. The time is in Unix seconds.
    case store(ActivityTotals, at: Int)
    case read(ActivityPeriod)
}
