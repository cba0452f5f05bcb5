import Telemetry

/// A session that runs a statement or may hold locks, as its own loop has seen it.
struct ActiveSession: Sendable {
    /// It lacks the texts, which are built on another loop, and what only the database knows.
    var activity: SessionActivity = SessionActivity()
    var running: MeasuredStatement?
    /// The statements whose locks the session may hold, the latest last.
    var held: [MeasuredStatement] = []
    var database: String = ""

    /// A digest has neither values nor comments, so each of its words is a keyword or a name.
    private static func words(of statement: MeasuredStatement) -> [Substring] {
        statement.digestText().lowercased().filter { $0 != "`" }.split { !$0.isLetter && !$0.isNumber && !"_$.".contains($0) }
    }

    private func qualified(_ word: Substring) -> String { word.contains(".") ? String(word) : "\(database.lowercased()).\(word)" }

    private var statements: [MeasuredStatement] { held + (running.map { [$0] } ?? []) }

    /// Every name that may be a table of the session's statements.
    var mentionedTables: Set<String> { Set(statements.flatMap(Self.words).map(qualified)) }

    /// The tables that its statements want for themselves, as in `ALTER TABLE` and `LOCK TABLES`.
    var claimedTables: Set<String> {
        Set(
            statements.flatMap { statement -> [String] in
                let words: [Substring] = Self.words(of: statement).filter { !["if", "exists"].contains($0) }
                let before: [Substring] = ["table", "tables"] + (statement.group == .definition ? ["on", "truncate", "references", "view"] : [])
                return zip(words, words.dropFirst()).filter { before.contains($0.0) && $0.1 != "table" }.map { qualified($0.1) }
            })
    }
}

/// The statements of a session's open transaction, one for each digest.
struct HeldStatements {
    private static let countMax: Int = 32

    private(set) var all: [MeasuredStatement] = []
    private(set) var firstBeganNs: UInt64?

    mutating func add(_ statement: MeasuredStatement) {
        if firstBeganNs == nil { firstBeganNs = statement.beganNs }
        guard all.last?.shapeHash != statement.shapeHash else { return }
        if let index = all.firstIndex(where: { $0.shapeHash == statement.shapeHash }) {
            all.remove(at: index)
        } else if all.count == Self.countMax {
            all.removeLast()
        }
        all.append(statement.shortened)
    }

    mutating func clear() {
        guard firstBeganNs.take() != nil else { return }
        all.removeAll(keepingCapacity: true)
    }
}
