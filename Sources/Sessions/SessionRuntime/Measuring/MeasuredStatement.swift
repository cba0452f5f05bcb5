import ByteCoding
import EventLoop
import StatementGate
import Telemetry

/// The timing and classification of a client's statement, from the start of its processing until its reply.
struct MeasuredStatement: Sendable {
    /// The digest of a longer statement is made at once, so that a sample takes little time and keeps little text.
    private static let lazyBytesMax: Int = 16 << 10

    private(set) var sql: [UInt8]
    private var longDigest: DigestText?
    let beganNs = EventLoop.nowNanoseconds()
    private var classification: (classes: StatementClasses, mode: LexicalMode)?
    private(set) var shapeHash: UInt64 = 0
    /// Whether it is DDL on something other than a temporary table.
    private(set) var changesSchema: Bool = false
    /// Whether it is one read or write that calls no stored program.
    private(set) var isExplainable: Bool = false

    private(set) var transactionVerb: TransactionVerb?
    private(set) var locksTables: Bool = false

    init(_ sql: [UInt8]) { self.sql = sql }

    mutating func setClassification(as what: Classification, in mode: LexicalMode) {
        classification = (what.classes, mode)
        shapeHash = what.shapeHash
        transactionVerb = what.transactionVerb
        locksTables = what.sessionFacts.contains(.locksTables)
        longDigest = sql.count > Self.lazyBytesMax ? DigestText(sql, mode: mode, classes: what.classes) : nil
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
        longDigest = nil
        shapeHash = 0
    }

    /// The statement without a text that its digest no longer needs.
    var shortened: MeasuredStatement {
        var copy: MeasuredStatement = self
        if sql.count > Self.lazyBytesMax { copy.sql = [] }
        return copy
    }

    /// Whether the statement locks rows or tables against other writers.
    var takesLocks: Bool { locksTables || group == .write || classification?.classes.highest == .lockingRead }

    var elapsedMicroseconds: Int { Int((EventLoop.nowNanoseconds() - beganNs) / 1000) }

    /// Nil if the gate could not distinguish the statement's values from the rest.
    var digest: DigestText? { longDigest ?? classification.map { DigestText(sql, mode: $0.mode, classes: $0.classes) } }

    func digestText() -> String { digest?.text ?? "(not understood)" }

    /// The digest text if the statement is a SET GLOBAL, which succeeds only with the privilege for it. Statements with
    /// executable comments are excluded, because the server may skip their content.
    var setGlobalDigestText: String? {
        guard classification?.classes.contains(.serverAdministration) ?? false else { return nil }
        guard !["/*!", "/*M!"].contains(where: { sql.contains(text: $0) }) else { return nil }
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
