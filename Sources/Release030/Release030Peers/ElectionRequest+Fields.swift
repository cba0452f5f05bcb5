import ClusterModel
import Consensus
import PeerProtocol

extension ElectionRequest {
    var fields: [String?] {
        switch self {
        case .vote(let request):
            [
                "vote", "\(request.kind)", "\(request.epoch)", "\(request.logEnd.epoch)", "\(request.logEnd.sequence)",
                "\(request.memberSetStamp.epoch)",
                "\(request.memberSetStamp.version)",
            ]
        case .timeoutNow(let epoch): ["timeout-now", "\(epoch)"]
        case .announceHandover(let waitedMs, let trouble): ["hands-over", "\(waitedMs)", trouble]
        case .announceLeader(let epoch): ["leads", "\(epoch)"]
        case .memberList(let text): ["members", text]
        case .peerStatus: ["standing"]
        case .storeInSyncRecord(let record): ["record", record.text]
        case .claim(let claim, let list):
            [
                "claim", "\(claim.epoch)", claim.ageMs.map { "\($0)" }, claim.lastWrite.map { "\($0)" },
                claim.history.wireText, list,
            ]
        }
    }

    /// Returns nil for a request that is malformed or of another kind.
    init?(_ fields: [String?]) {
        let words = fields.map { $0 ?? "" }
        let numbers = words.map { UInt64($0) }
        switch words.first {
        case "vote" where words.count == 7:
            guard let kind = VoteRequest.Kind(rawValue: words[1]), let epoch = Epoch(told: words[2]),
                let logEpoch = numbers[3], let sequence = numbers[4],
                let stampEpoch = numbers[5], let version = numbers[6]
            else { return nil }
            self = .vote(
                VoteRequest(
                    kind: kind,
                    epoch: epoch,
                    logEnd: LogEnd(epoch: Epoch(rawValue: logEpoch), sequence: sequence),
                    stamp: MemberSetStamp(epoch: Epoch(rawValue: stampEpoch), version: version)
                )
            )
        case "timeout-now" where words.count == 2:
            guard let epoch = Epoch(told: words[1]) else { return nil }
            self = .timeoutNow(epoch)
        case "hands-over" where words.count == 3:
            guard let waitedMs = UInt32(words[1]) else { return nil }
            self = .announceHandover(waitedMs: waitedMs, trouble: fields[2])
        case "leads" where words.count == 2:
            guard let epoch = Epoch(told: words[1]) else { return nil }
            self = .announceLeader(epoch)
        case "members" where words.count == 2: self = .memberList(words[1])
        case "standing" where words.count == 1: self = .peerStatus
        case "record" where words.count == 2:
            guard let record = InSyncRecord(text: words[1]) else { return nil }
            self = .storeInSyncRecord(record)
        case "claim" where words.count == 6:
            guard let epoch = Epoch(told: words[1]), let history = LogHistory(wireText: words[4]) else { return nil }
            self = .claim(
                SplitClaim(epoch: epoch, ageMs: Int(words[2]), lastWrite: numbers[3], history: history),
                memberList: words[5]
            )
        default: return nil
        }
    }
}

extension ElectionReply {
    var fields: [String?] {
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
    init?(_ fields: [String?]) {
        let reply: ElectionReply? =
            switch (fields.first ?? nil, ElectionRequest(fields)) {
            case (_, .memberList(let text)?): .memberList(text)
            case (_, .storeInSyncRecord(let record)?): .inSyncRecord(record)
            case ("vote", _): VoteReply(fields).map { .vote($0) }
            case ("standing", _): PeerStatus(fields).map { .peerStatus($0) }
            case ("side", _) where fields.count == 3:
                .side(
                    hasYielded: fields[1] == "yielded",
                    undone: fields[2].flatMap { UInt32($0) }.flatMap(WriterID.init(server:))
                )
            case ("verdict", _) where fields.count == 3:
                SplitVerdict(rawValue: fields[1] ?? "").flatMap { verdict in
                    LogHistory(wireText: fields[2] ?? "").map { .verdict(verdict, history: $0) }
                }
            case (let first, _): first.flatMap { Epoch(told: $0) }.map { .epoch($0) }
            }
        guard let reply else { return nil }
        self = reply
    }
}

extension Epoch {
    /// Parses an epoch received from another node. Returns nil if it is malformed or out of range.
    init?(told text: String) {
        guard let number = UInt64(text), number <= WriterID.epochMax.rawValue else { return nil }
        self.init(rawValue: number)
    }
}

/// The wire format of a vote is one row of fields.
extension VoteReply {
    var fields: [String?] {
        ["vote", isPreVote ? "pre" : "", "\(requestedEpoch)", "\(epoch)", isGranted ? "granted" : ""]
    }

    init?(_ fields: [String?]) {
        let words = fields.map { $0 ?? "" }
        guard words.count == 5, words[0] == "vote", let asked = Epoch(told: words[2]), let epoch = Epoch(told: words[3])
        else { return nil }
        self.init(isPreVote: words[1] == "pre", asked: asked, epoch: epoch, isGranted: words[4] == "granted")
    }
}

extension PeerStatus {
    /// The wire format.
    var fields: [String?] {
        [
            "standing", "\(id)", "\(epoch)", isLeader ? "leads" : hasLeader ? "follows" : "",
            logEnd.map { "\($0.epoch)" }, logEnd.map { "\($0.sequence)" },
        ]
            + (acknowledgedLogEnd.map { ["\($0.epoch)", "\($0.sequence)"] } ?? [])
    }

    init?(_ fields: [String?]) {
        guard fields.count == 6 || fields.count == 8, fields[0] == "standing",
            let id = fields[1].flatMap({ NodeID($0) }), let epoch = fields[2].flatMap({ Epoch(told: $0) })
        else { return nil }
        self.init(
            id: id,
            epoch: epoch,
            leads: fields[3] == "leads",
            follows: fields[3] == "follows",
            logEnd: Self.logEnd(fields[4...5]),
            acknowledged: Self.logEnd(fields[6...])
        )
    }

    private static func logEnd(_ fields: ArraySlice<String?>) -> LogEnd? {
        let numbers = fields.compactMap { $0.flatMap { UInt64($0) } }
        return numbers.count == 2 ? LogEnd(epoch: Epoch(rawValue: numbers[0]), sequence: numbers[1]) : nil
    }
}
