package import ClusterModel
package import Consensus

/// A peer request about leadership.
package enum ElectionRequest: Equatable, Sendable {
    case vote(VoteRequest)
    /// The leader of this epoch asks the receiver to campaign immediately.
    case timeoutNow(Epoch)
    /// Sent before `timeoutNow`, for the receiver's audit log. `waitedMs` is how long writes have been delayed. `trouble` is the master's
    /// problem, or nil if an operator requested the handover.
    case announceHandover(waitedMs: UInt32, trouble: String?)
    /// The sender is the leader of this epoch. `byForce` means that an operator promoted it while some voters were unreachable.
    case announceLeader(Epoch, byForce: Bool)
    /// A newer member list.
    case memberList(String)
    case peerStatus
    /// The leader asks its witness to store the set of up-to-date nodes.
    case storeInSyncRecord(InSyncRecord)
    /// The master of a forced side asks an excluded node to join it.
    case claim(SplitClaim, memberList: String)

    package var fields: [String?] {
        switch self {
        case .vote(let request):
            [
                "vote", "\(request.kind)", "\(request.epoch)", "\(request.logEnd.epoch)", "\(request.logEnd.sequence)",
                "\(request.configurationStamp.epoch)",
                "\(request.configurationStamp.version)",
            ]
        case .timeoutNow(let epoch): ["timeout-now", "\(epoch)"]
        case .announceHandover(let waitedMs, let trouble): ["hands-over", "\(waitedMs)", trouble]
        case .announceLeader(let epoch, let byForce): ["leads", "\(epoch)"] + (byForce ? ["force"] : [])
        case .memberList(let text): ["members", text]
        case .peerStatus: ["standing"]
        case .storeInSyncRecord(let record): ["record", record.text]
        case .claim(let claim, let list):
            ["claim", "\(claim.epoch)", claim.ageMs.map { "\($0)" }, claim.lastWrite.map { "\($0)" }, claim.history.wireText, list]
        }
    }

    /// Returns nil for a request that is malformed or of another kind.
    package init?(_ fields: [String?]) {
        let words = fields.map { $0 ?? "" }
        let numbers = words.map { UInt64($0) }
        switch words.first {
        case "vote" where words.count == 7:
            guard let kind = VoteRequest.Kind(word: words[1]), let epoch = Epoch(told: words[2]), let logEpoch = numbers[3],
                let sequence = numbers[4],
                let stampEpoch = numbers[5], let version = numbers[6]
            else { return nil }
            self = .vote(
                VoteRequest(
                    kind: kind, epoch: epoch, logEnd: LogEnd(epoch: Epoch(rawValue: logEpoch), sequence: sequence),
                    stamp: ConfigurationStamp(epoch: Epoch(rawValue: stampEpoch), version: version)))
        case "timeout-now" where words.count == 2:
            guard let epoch = Epoch(told: words[1]) else { return nil }
            self = .timeoutNow(epoch)
        case "hands-over" where words.count == 3:
            guard let waitedMs = UInt32(words[1]) else { return nil }
            self = .announceHandover(waitedMs: waitedMs, trouble: fields[2])
        case "leads" where words.count == 2 || words.count == 3 && words[2] == "force":
            guard let epoch = Epoch(told: words[1]) else { return nil }
            self = .announceLeader(epoch, byForce: words.count == 3)
        case "members" where words.count == 2: self = .memberList(words[1])
        case "standing" where words.count == 1: self = .peerStatus
        case "record" where words.count == 2:
            guard let record = InSyncRecord(text: words[1]) else { return nil }
            self = .storeInSyncRecord(record)
        case "claim" where words.count == 6:
            guard let epoch = Epoch(told: words[1]), let history = LogHistory(wireText: words[4]) else { return nil }
            self = .claim(SplitClaim(epoch: epoch, ageMs: Int(words[2]), lastWrite: numbers[3], history: history), memberList: words[5])
        default: return nil
        }
    }
}

extension Epoch {
    /// Parses an epoch received from another node. Returns nil if it is malformed or out of range.
    package init?(told text: String) {
        guard let number = UInt64(text), number <= WriterID.epochMax.rawValue else { return nil }
        self.init(rawValue: number)
    }
}

extension LogHistory {
    /// The last GTID of each run, separated by commas.
    var wireText: String { gtidState.map { "\($0)" }.joined(separator: ",") }

    init?(wireText text: String) {
        let words: [Substring] = text.split(separator: ",")
        let runs: [Run] = words.compactMap { GTID($0) }.map { Run(server: $0.serverID, last: $0.sequence) }
        guard runs.count == words.count else { return nil }
        self.init(runs, isComplete: false)
    }
}

extension VoteRequest.Kind {
    fileprivate init?(word: String) {
        switch word {
        case "preVote": self = .preVote
        case "vote": self = .vote
        case "handOver": self = .handOver
        default: return nil
        }
    }
}

/// The wire format of a vote is one row of fields.
extension VoteReply {
    package var fields: [String?] { ["vote", isPreVote ? "pre" : "", "\(requestedEpoch)", "\(epoch)", isGranted ? "granted" : ""] }

    package init?(_ fields: [String?]) {
        let words = fields.map { $0 ?? "" }
        guard words.count == 5, words[0] == "vote", let asked = Epoch(told: words[2]), let epoch = Epoch(told: words[3])
        else { return nil }
        self.init(isPreVote: words[1] == "pre", asked: asked, epoch: epoch, isGranted: words[4] == "granted")
    }
}

extension PeerStatus {
    /// The wire format. A release without the `acknowledged` fields cannot parse the longer row, and treats the sender as unreachable.
    package var fields: [String?] {
        [
            "standing", "\(id)", "\(epoch)", isLeader ? "leads" : hasLeader ? "follows" : "", logEnd.map { "\($0.epoch)" },
            logEnd.map { "\($0.sequence)" },
        ]
            + (acknowledgedLogEnd.map { ["\($0.epoch)", "\($0.sequence)"] } ?? [])
    }

    package init?(_ fields: [String?]) {
        guard fields.count == 6 || fields.count == 8, fields[0] == "standing", let id = fields[1].flatMap({ NodeID($0) }),
            let epoch = fields[2].flatMap({ Epoch(told: $0) })
        else { return nil }
        self.init(
            id: id, epoch: epoch, leads: fields[3] == "leads", follows: fields[3] == "follows", logEnd: Self.logEnd(fields[4...5]),
            acknowledged: Self.logEnd(fields[6...]))
    }

    private static func logEnd(_ fields: ArraySlice<String?>) -> LogEnd? {
        let numbers = fields.compactMap { $0.flatMap { UInt64($0) } }
        return numbers.count == 2 ? LogEnd(epoch: Epoch(rawValue: numbers[0]), sequence: numbers[1]) : nil
    }
}
