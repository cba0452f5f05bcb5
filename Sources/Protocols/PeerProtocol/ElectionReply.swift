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

    package var fields: [String?] {
        switch self {
        case .vote(let reply): reply.fields
        case .memberList(let text): ElectionRequest.memberList(text).fields
        case .peerStatus(let standing): standing.fields
        case .epoch(let epoch): ["\(epoch)"]
        case .inSyncRecord(let record): ElectionRequest.storeInSyncRecord(record).fields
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
    package var inSyncRecord: InSyncRecord? { lazy.compactMap { if case .inSyncRecord(let record) = $0 { record } else { nil } }.first }
}
