import ClusterModel
import PeerProtocol

extension MonitoringRequest {
    var fields: [String?] {
        switch self {
        case .report: ["report"]
        case .samples(let afterMs): ["samples", "\(afterMs)"]
        case .events: ["events"]
        case .digests(let most): ["digests", "\(most)"]
        case .sessions: ["sessions"]
        case .pause(let master?): ["pause", "\(master)"]
        case .pause(nil): ["resume"]
        case .acknowledge: ["acknowledge"]
        case .incident(let time, let what, let details): ["incident", time, what, details]
        }
    }

    init?(_ fields: [String?]) {
        let words = fields.compactMap { $0 }
        switch (words.first, words.count, words.last.flatMap { Int($0) }) {
        case ("report", 1, _): self = .report
        case ("samples", 2, let afterMs?): self = .samples(afterMs: afterMs)
        case ("events", 1, _): self = .events
        case ("digests", 2, let most?): self = .digests(most: most)
        case ("sessions", 1, _): self = .sessions
        case ("pause", 2, _) where NodeID(words[1]) != nil: self = .pause(NodeID(words[1]))
        case ("resume", 1, _): self = .pause(nil)
        case ("acknowledge", 1, _): self = .acknowledge
        case ("incident", 4, _):
            self = .incident(time: words[1], what: words[2], details: words[3])
        default: return nil
        }
    }
}
