import EventLoop
import StatementGate
import Telemetry

/// The timing and classification of a client's statement, from the start of its processing until its reply.
struct MeasuredStatement: Sendable {
    private(set) var sql: [UInt8]
    let beganNs = EventLoop.nowNanoseconds()
    private var classification: (classes: StatementClasses, mode: LexicalMode)?
    private(set) var shapeHash: UInt64 = 0
    /// Whether it is DDL on something other than a temporary table.
    private(set) var changesSchema: Bool = false
    /// Whether it is one read or write that calls no stored program.
    private(set) var isExplainable: Bool = false

    init(_ sql: [UInt8]) { self.sql = sql }

    mutating func setClassification(as what: Classification, in mode: LexicalMode) {
        classification = (what.classes, mode)
        shapeHash = what.shapeHash
        let group: StatementGroup = group
        changesSchema = group == .definition && !what.sessionFacts.contains(.temporaryTable)
        isExplainable =
            (group == .read || group == .write)
            && what.sessionFacts.isDisjoint(with: [.callsRoutine, .callsFunction, .callsSleepOrBenchmark])
    }

    /// Discards the classification after a syntax error, because an unbalanced quote makes values look like
    /// identifiers.
    mutating func discardClassification() {
        classification = nil
        shapeHash = 0
    }

    /// The statement with as much of its text as a digest reads.
    var shortened: MeasuredStatement {
        var copy: MeasuredStatement = self
        if sql.count > DigestText.readBytesMax { copy.sql = Array(sql.prefix(DigestText.readBytesMax)) }
        return copy
    }

    var elapsedMicroseconds: Int { Int((EventLoop.nowNanoseconds() - beganNs) / 1000) }

    /// The digest text. It is a placeholder if the gate could not distinguish the statement's values from the rest.
    func digestText(readBytesMax: Int = DigestText.readBytesMax) -> String {
        classification.map { DigestText.of(sql, mode: $0.mode, classes: $0.classes, readBytesMax: readBytesMax) }
            ?? "(not understood)"
    }

    /// The digest text if the statement is a SET GLOBAL, which succeeds only with the privilege for it. Statements with
    /// executable comments are excluded, because the server may skip their content.
    var setGlobalDigestText: String? {
        guard classification?.classes.contains(.serverAdministration) ?? false else { return nil }
        guard !["/*!", "/*M!"].contains(where: { sql.contains(Array($0.utf8)) }) else { return nil }
        let text = digestText()
        return text.uppercased().hasPrefix("SET ") && !text.uppercased().hasPrefix("SET STATEMENT") ? text : nil
    }

    var group: StatementGroup {
        switch classification?.classes.highest {
        case .read?, .lockingRead?: .read
        case .write?, .opaque?, .serverFiles?: .write
        case .transaction?: .transaction
        case .tableDefinition?, .drop?, .databaseDefinition?: .definition
        case .session?: .session
        case .accounts?, .serverAdministration?, .breaksReplication?: .administration
        case nil: .unknown
        }
    }
}
