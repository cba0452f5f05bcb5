package import ClusterModel
package import Consensus

/// One row of the response to an `ElectionRequest`.
package enum ElectionReply: Equatable, Sendable {
    case vote(VoteReply)
    case members(String)
    case standing(PeerStatus)
    /// The responder's epoch.
    case epoch(Epoch)
    /// The set of up-to-date nodes, as a witness has stored it on disk.
    case record(InSyncRecord)

    package var fields: [String?] {
        switch self {
        case .vote(let reply): reply.fields
        case .members(let text): ElectionRequest.members(text).fields
        case .standing(let standing): standing.fields
        case .epoch(let epoch): ["\(epoch)"]
        case .record(let record): ElectionRequest.record(record).fields
        }
    }

    /// Returns nil for a row that is unknown or malformed.
    package init?(_ fields: [String?]) {
        let reply: ElectionReply? =
            switch (fields.first ?? nil, ElectionRequest(fields)) {
            case (_, .members(let text)?): .members(text)
            case (_, .record(let record)?): .record(record)
            case ("vote", _): VoteReply(fields).map { .vote($0) }
            case ("standing", _): PeerStatus(fields).map { .standing($0) }
            case (let first, _): first.flatMap { Epoch(told: $0) }.map { .epoch($0) }
            }
        guard let reply else { return nil }
        self = reply
    }
}

extension [ElectionReply] {
    package var standing: PeerStatus? { lazy.compactMap { if case .standing(let standing) = $0 { standing } else { nil } }.first }
    package var members: String? { lazy.compactMap { if case .members(let text) = $0 { text } else { nil } }.first }
    package var epoch: Epoch? { lazy.compactMap { if case .epoch(let epoch) = $0 { epoch } else { nil } }.first }
    package var record: InSyncRecord? { lazy.compactMap { if case .record(let record) = $0 { record } else { nil } }.first }
}
