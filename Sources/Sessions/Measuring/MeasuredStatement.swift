import EventLoop
import StatementGate
import Telemetry

/// A client's statement, from its turn until it is answered.
struct MeasuredStatement: Sendable {
    private let sql: [UInt8]
    private let beganNs = EventLoop.now()
    private var reading: (classes: StatementClasses, mode: LexicalMode)?
    private(set) var shape: UInt64 = 0

    init(_ sql: [UInt8]) { self.sql = sql }

    mutating func isRead(as what: Classification, in mode: LexicalMode) { (reading, shape) = ((what.classes, mode), what.shape) }

    /// A quote too many makes names of values.
    mutating func isMalformed() { (reading, shape) = (nil, 0) }

    var microseconds: Int { Int((EventLoop.now() - beganNs) / 1000) }

    /// Where the gate can't tell values from the rest, nothing of it is shown.
    func text(readBytesMax: Int = DigestText.readBytesMax) -> String {
        reading.map { DigestText.of(sql, mode: $0.mode, classes: $0.classes, readBytesMax: readBytesMax) } ?? "(not understood)"
    }

    /// Its text, where it changes a setting of the server.
    var globalSetting: String? {
        guard reading?.classes.contains(.serverAdministration) ?? false else { return nil }
        let text = text()
        return text.uppercased().contains("GLOBAL") && text.uppercased().contains("SET ") ? text : nil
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
