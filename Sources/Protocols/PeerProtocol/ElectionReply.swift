package import ClusterModel
package import Consensus

/// One row of the response to an `ElectionRequest`.
package enum ElectionReply: Equatable, Sendable {
    case vote(VoteReply)
    case memberList(String)
    case peerStatus(PeerStatus)
    /// The responder's epoch.
    case epoch(Epoch)
    /// The set of up-to-date nodes, as a witness has stored it on disk.
    case inSyncRecord(InSyncRecord)
    /// The responder answers claims. It also says whether it has given way and not caught up yet, and which forced promotion it has left.
    case side(hasYielded: Bool, undone: WriterID?)
    /// The answer to a claim, with the responder's log.
    case verdict(SplitVerdict, LogHistory)

    package var fields: [String?] {
        switch self {
        case .vote(let reply): reply.fields
        case .memberList(let text): ElectionRequest.memberList(text).fields
        case .peerStatus(let standing): standing.fields
        case .epoch(let epoch): ["\(epoch)"]
        case .inSyncRecord(let record): ElectionRequest.storeInSyncRecord(record).fields
        case .side(let hasYielded, let undone): ["side", hasYielded ? "yielded" : "", undone.map { "\($0.serverID)" }]
        case .verdict(let verdict, let history): ["verdict", verdict.rawValue, history.wireText]
        }
    }

    /// Returns nil for a row that is unknown or malformed.
    package init?(_ fields: [String?]) {
        let reply: ElectionReply? =
            switch (fields.first ?? nil, ElectionRequest(fields)) {
            case (_, .memberList(let text)?): .memberList(text)
            case (_, .storeInSyncRecord(let record)?): .inSyncRecord(record)
            case ("vote", _): VoteReply(fields).map { .vote($0) }
            case ("standing", _): PeerStatus(fields).map { .peerStatus($0) }
            case ("side", _) where fields.count == 3:
                .side(hasYielded: fields[1] == "yielded", undone: fields[2].flatMap { UInt32($0) }.flatMap(WriterID.init(server:)))
            case ("verdict", _) where fields.count == 3:
                SplitVerdict(rawValue: fields[1] ?? "").flatMap { verdict in LogHistory(wireText: fields[2] ?? "").map { .verdict(verdict, $0) } }
            case (let first, _): first.flatMap { Epoch(told: $0) }.map { .epoch($0) }
            }
        guard let reply else { return nil }
        self = reply
    }
}

extension [ElectionReply] {
    package var peerStatus: PeerStatus? { lazy.compactMap { if case .peerStatus(let standing) = $0 { standing } else { nil } }.first }
    package var memberList: String? { lazy.compactMap { if case .memberList(let text) = $0 { text } else { nil } }.first }
    package var epoch: Epoch? { lazy.compactMap { if case .epoch(let epoch) = $0 { epoch } else { nil } }.first }
    package var side: (hasYielded: Bool, undone: WriterID?)? {
        lazy.compactMap { if case .side(let hasYielded, let undone) = $0 { (hasYielded, undone) } else { nil } }.first
    }
    package var verdict: (verdict: SplitVerdict, history: LogHistory)? {
        lazy.compactMap { if case .verdict(let verdict, let history) = $0 { (verdict, history) } else { nil } }.first
    }
    package var inSyncRecord: InSyncRecord? { lazy.compactMap { if case .inSyncRecord(let record) = $0 { record } else { nil } }.first }
}
