/// One line of the history: a digest in one default database.
package struct ActivityKey: Equatable, Sendable {
    package let statement: String
    package let database: String?

    package init(statement: String, database: String?) {
        self.statement = statement
        self.database = database
    }

    package init(text: String) {
        let parts: [Substring] = text.split(separator: "\t", maxSplits: 1, omittingEmptySubsequences: false)
        self.init(statement: String(parts[0]), database: parts.dropFirst().first.map(String.init))
    }

    /// The form in which it is stored. A digest has no tab.
    package var text: String { statement + (database.map { "\t" + $0 } ?? "") }
}

/// What the statements of one digest have done in a period.
package struct DigestActivity: Equatable, Codable, Sendable {
    /// One line of `SHOW EXPLAIN`, by column. It has no values.
    package typealias PlanRow = [String: String]

    package static let planColumns: [String] = ["select_type", "table", "type", "key", "rows", "Extra"]
    private static let blockersMax: Int = 3
    static let errorCodesMax: Int = 8

    package var durations: LatencyHistogram = LatencyHistogram()
    package var errorCount: Int = 0, withoutIndexCount: Int = 0
    package var time: TimeByCause = TimeByCause()
    /// The microseconds for which each kind of session has blocked them, by its description.
    package var blockers: [String: Int] = [:]
    package var plan: [PlanRow]?
    /// The number of errors for each of the most frequent codes.
    package var errorCodes: [String: Int]?

    package init() {}

    package var sortedBlockers: [(key: String, value: Int)] { Self.largestFirst(blockers) }
    package var sortedErrorCodes: [(key: String, value: Int)] { Self.largestFirst(errorCodes ?? [:]) }

    private static func largestFirst(_ counts: [String: Int]) -> [(key: String, value: Int)] {
        counts.sorted { ($0.value, $0.key) > ($1.value, $1.key) }
    }

    private static func sum(_ first: [String: Int], _ second: [String: Int], countMax: Int) -> [String: Int] {
        let all: [String: Int] = first.merging(second, uniquingKeysWith: &+)
        guard all.count > countMax else { return all }
        return Dictionary(uniqueKeysWithValues: largestFirst(all).prefix(countMax).map { ($0, $1) })
    }

    package mutating func add(_ later: DigestActivity) {
        durations.add(later.durations)
        errorCount &+= later.errorCount
        withoutIndexCount &+= later.withoutIndexCount
        time.add(later.time)
        blockers = Self.sum(blockers, later.blockers, countMax: Self.blockersMax)
        if let codes = later.errorCodes {
            errorCodes = Self.sum(errorCodes ?? [:], codes, countMax: Self.errorCodesMax)
        }
        plan = later.plan ?? plan
    }
}

/// A change that may explain a change in the load.
package struct ActivityMark: Hashable, Codable, Sendable {
    package enum Kind: String, Codable, Sendable, CaseIterable { case master, configuration, schema }

    package let unixSeconds: Int
    package let kind: Kind
    package let text: String

    package init(unixSeconds: Int, _ kind: Kind, _ text: String) {
        self.unixSeconds = unixSeconds
        self.kind = kind
        self.text = String(text.prefix(200))
    }
}

/// The statements and the changes of one period.
package struct ActivityTotals: Equatable, Codable, Sendable {
    /// The text under which the cheapest digests are summed.
    package static let othersText: String = "(other statements)"

    /// Each key is the text of an `ActivityKey`.
    package var statements: [String: DigestActivity] = [:]
    package var marks: [ActivityMark] = []

    package init() {}

    package var isEmpty: Bool { statements.isEmpty && marks.isEmpty }

    package var time: TimeByCause { statements.values.reduce(into: TimeByCause()) { $0.add($1.time) } }

    package var sortedStatements: [(key: String, value: DigestActivity)] {
        statements.map { (us: $0.value.time.totalUs, entry: $0) }.sorted {
            ($0.us, $0.entry.key) > ($1.us, $1.entry.key)
        }.map(\.entry)
    }

    package mutating func add(_ later: ActivityTotals) {
        for (text, activity) in later.statements { statements[text, default: DigestActivity()].add(activity) }
        marks += later.marks
    }

    /// Keeps the most expensive digests, and the latest marks of each kind. No time is lost.
    package mutating func trim(statementsMax: Int, marksMax: Int) {
        for (text, var activity) in sortedStatements.filter({ $0.key != Self.othersText }).dropFirst(statementsMax) {
            statements[text] = nil
            activity.plan = nil
            statements[Self.othersText, default: DigestActivity()].add(activity)
        }
        let sorted: [ActivityMark] = marks.sorted { $0.unixSeconds < $1.unixSeconds }
        marks = ActivityMark.Kind.allCases.flatMap { kind in sorted.filter { $0.kind == kind }.suffix(marksMax) }.sorted
        {
            $0.unixSeconds < $1.unixSeconds
        }
    }
}
