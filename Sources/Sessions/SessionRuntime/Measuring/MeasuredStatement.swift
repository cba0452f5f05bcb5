import EventLoop
import StatementGate
import Telemetry

/// A client's statement, from its turn until it is answered.
struct MeasuredStatement: Sendable {
    private let sql: [UInt8]
    private let beganNs = EventLoop.now()
    private var reading: (classes: StatementClasses, mode: LexicalMode)?
    private(set) var shape: UInt64 = 0
    private var isSingle = false

    init(_ sql: [UInt8]) { self.sql = sql }

    mutating func isRead(as what: Classification, in mode: LexicalMode) {
        (reading, shape, isSingle) = ((what.classes, mode), what.shape, what.statementCount == 1)
    }

    /// A quote too many makes names of values.
    mutating func isMalformed() { (reading, shape) = (nil, 0) }

    var microseconds: Int { Int((EventLoop.now() - beganNs) / 1000) }

    /// Where the gate can't tell values from the rest, nothing of it is shown.
    func text(readBytesMax: Int = DigestText.readBytesMax) -> String {
        reading.map { DigestText.of(sql, mode: $0.mode, classes: $0.classes, readBytesMax: readBytesMax) } ?? "(not understood)"
    }

    /// Its text, where it is a SET GLOBAL and nothing else. Such a one succeeds only for who has the right; an executable comment may hold what the server passes over.
    var globalSetting: String? {
        guard reading?.classes.contains(.serverAdministration) ?? false, isSingle else { return nil }
        guard !["/*!", "/*M!"].contains(where: { sql.contains(Array($0.utf8)) }) else { return nil }
        let text = text()
        return text.uppercased().hasPrefix("SET ") && !text.uppercased().hasPrefix("SET STATEMENT") ? text : nil
    }

    var group: StatementGroup {
        switch reading?.classes.highest {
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
