package import ClusterModel

/// The session state changes that the server reports if the session enabled tracking (`session_track_…`).
///
/// Source: https://mariadb.com/kb/en/ok_packet/#session-state-info
package struct SessionChange: Sendable, Equatable {
    /// The transaction that the statement committed.
    package var gtid: GTID?
    package var sqlMode: String?
    /// The other tracked variables that changed, with their new values.
    package var variables: [String: String] = [:]
    /// The new current database; empty if none is selected.
    package var schema: [UInt8]?
    /// Whether any session state changed, such as a variable, a temporary table or a prepared statement.
    package var hasStateChange = false
    /// The writes of the open transaction, if the server reported its state.
    package var transactionWrites: TransactionWrites?

    /// The whole report, in the OK packet's format.
    package var rawStateInfo: [UInt8] = []

    package enum Kind {
        package static let systemVariables: UInt8 = 0
        package static let schema: UInt8 = 1
        package static let stateChange: UInt8 = 2
        static let transactionState: UInt8 = 5
    }

    /// The entry of `rawStateInfo` that the node asks for on every connection.
    private var transactionStateEntry: Range<Int> = 0..<0

    package init() {}

    package init(payload: UnsafeRawBufferPointer) throws(TruncatedPayloadError) {
        rawStateInfo = [UInt8](payload)
        var reader = PayloadReader(payload)
        while !reader.unreadBytes.isEmpty {
            let start = payload.count - reader.unreadBytes.count
            let kind = try reader.integer(UInt8.self)
            var entry = PayloadReader(try reader.lengthEncodedString())
            switch kind {
            case Kind.systemVariables:
                while !entry.unreadBytes.isEmpty {
                    recordVariable(try entry.lengthEncodedString(), try entry.lengthEncodedString())
                }
            case Kind.schema: schema = [UInt8](try entry.lengthEncodedString())
            case Kind.stateChange: hasStateChange = true
            case Kind.transactionState:
                transactionStateEntry = start..<payload.count - reader.unreadBytes.count
                recordTransactionState(try entry.lengthEncodedString())
            default: break
            }
        }
    }

    /// The report without the transaction's state, for a client that has not asked for it.
    package var stateInfoWithoutTransaction: [UInt8] {
        if transactionStateEntry.isEmpty { return rawStateInfo }
        if transactionStateEntry.count == rawStateInfo.count { return [] }
        return Array(
            rawStateInfo[..<transactionStateEntry.lowerBound] + rawStateInfo[transactionStateEntry.upperBound...]
        )
    }

    /// Returns a report that a variable has this value.
    package static func stateInfo(variable name: String, _ value: String) -> [UInt8] {
        var entry: [UInt8] = []
        var report: [UInt8] = [Kind.systemVariables]
        for text in [name, value] { entry.append(lengthEncoded: Array(text.utf8)) }
        report.append(lengthEncoded: entry)
        return report
    }

    /// `T` or `I` marks an open transaction, `W` a write to a transactional table, and `w` a write to any other.
    /// `R` marks a read of a transactional table.
    private mutating func recordTransactionState(_ letters: UnsafeRawBufferPointer) {
        var writes: TransactionWrites =
            letters.first == UInt8(ascii: "T") || letters.first == UInt8(ascii: "I") ? [] : .unreported
        if letters.contains(UInt8(ascii: "W")) { writes.insert(.transactional) }
        if letters.contains(UInt8(ascii: "w")) { writes.insert(.nonTransactional) }
        if writes == .nonTransactional, !letters.contains(UInt8(ascii: "R")) { writes.insert(.lastingOnly) }
        transactionWrites = writes
    }

    private mutating func recordVariable(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
        if name.elementsEqual("last_gtid".utf8) {
            gtid = GTID(ascii: value)
        } else if name.elementsEqual("sql_mode".utf8) {
            sqlMode = String(decoding: value, as: UTF8.self)
        } else {
            variables[String(decoding: name, as: UTF8.self)] = String(decoding: value, as: UTF8.self)
        }
    }
}
