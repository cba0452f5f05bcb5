import Telemetry

/// A session that runs a statement or may hold locks, as its own loop has seen it.
struct ActiveSession: Sendable {
    /// It lacks the texts, which are built on another loop, and what only the database knows.
    var activity: SessionActivity = SessionActivity()
    var running: MeasuredStatement?
    /// The statements whose locks the session may hold, the latest last.
    var held: [MeasuredStatement] = []
    var database: String = ""
    var mayHaveTemporaryTables: Bool = false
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
