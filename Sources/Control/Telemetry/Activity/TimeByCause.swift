import JSONCoding

/// What a statement is doing, or what it waits for.
package enum WaitCause: String, Codable, CaseIterable, Sendable {
    case running, rowLock = "row_lock", metadataLock = "metadata_lock", quorum, pool, throttle
    /// The statement waits for a new master, for its slave to catch up, or for its client to read the reply.
    case master, lag, client

    package var text: String { rawValue.replacing("_", with: " ") }
}

/// The time that statements have taken. The total is exact, and the waits are sampled.
package struct TimeByCause: Equatable, Codable, Sendable {
    /// The time of `running` is the rest. It is negative if the samples have overestimated the waits.
    private var microseconds: [String: Int] = [:]

    package init() {}

    package var totalUs: Int { max(0, microseconds.values.reduce(0, &+)) }

    package mutating func add(_ cause: WaitCause, microseconds added: Int) {
        microseconds[cause.rawValue, default: 0] &+= added
    }

    package mutating func add(_ other: TimeByCause) { microseconds.merge(other.microseconds, uniquingKeysWith: &+) }

    /// The causes that have taken time, the largest first. Their sum is the total.
    package var parts: [(cause: WaitCause, us: Int)] {
        let found: [(cause: WaitCause, us: Int)] = WaitCause.allCases.map { ($0, microseconds[$0.rawValue] ?? 0) }
            .filter { $0.us > 0 }
        let share: Double = Double(totalUs) / max(1, found.reduce(0) { $0 + Double($1.us) })
        return found.map { ($0.cause, Int(Double($0.us) * min(1, share))) }.filter { $0.us > 0 }.sorted {
            $0.us > $1.us
        }
    }

    /// A phrase such as `row lock 80 %, running 20 %`.
    package var text: String {
        parts.map { ($0.cause, Int((100 * Double($0.us) / Double(totalUs)).rounded())) }.filter { $0.1 > 0 }.map {
            "\($0.text) \($1) %"
        }.joined(
            separator: ", "
        )
    }

    var json: JSON { .object(parts.map { ($0.cause.rawValue, .number($0.us / 1000)) }) }
}
