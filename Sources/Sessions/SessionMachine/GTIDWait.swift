import ClusterModel

/// `SELECT MASTER_GTID_WAIT('0-1-5', 2)` on the master, which the node answers itself.
///
/// MariaDB waits only for replicated transactions, so it would never see one of its own. An application that carries a
/// position from one node to another cannot know which node is the master.
struct GTIDWait: Equatable {
    private static let statementPrefix = Array("select master_gtid_wait".utf8)
    private static let statementBytesMax = 200
    private static let timeoutSecondsMax = 86_400.0

    let position: Position
    let timeoutMs: Int
    /// The function call as the client wrote it. It becomes the name of the result column.
    private let callText: ArraySlice<UInt8>

    static func mayMatch(_ sql: [UInt8]) -> Bool {
        sql.count > statementPrefix.count && sql.count <= statementBytesMax && sql[7] | 0x20 == statementPrefix[7]
            && zip(sql, statementPrefix).allSatisfy { $0 | 0x20 == $1 | 0x20 }
    }

    /// Returns nil unless the SQL is a single call of MASTER_GTID_WAIT with literal arguments.
    init?(_ sql: [UInt8]) {
        let count = Self.statementPrefix.count
        guard Self.mayMatch(sql) else { return nil }
        let rest =
            String(decoding: sql[count...], as: UTF8.self).split(separator: ";", omittingEmptySubsequences: true).first
            ?? ""
        let trimmed = rest.filter { $0 != " " }
        guard trimmed.first == "(", trimmed.last == ")" else { return nil }
        let values = trimmed.dropFirst().dropLast().split(separator: ",", omittingEmptySubsequences: false)
        guard let text = values.first, text.count > 2, text.first == text.last, "'\"".contains(text.first ?? "-"),
            values.count <= 2, let gtid = GTID(text.dropFirst().dropLast())
        else { return nil }
        guard let seconds = values.count == 1 ? Self.timeoutSecondsMax : Double(values[1]), seconds >= 0 else {
            return nil
        }
        position = Position(gtid)
        timeoutMs = Int(min(seconds, Self.timeoutSecondsMax) * 1000)
        callText = sql["select ".utf8.count..<(count + rest.utf8.count)]
    }

    /// Returns a SELECT of the function's result: 0 if the position was reached, -1 on timeout.
    func resultQuery(isReached: Bool) -> [UInt8] {
        Array("SELECT \(isReached ? 0 : -1) AS `".utf8) + callText + [UInt8(ascii: "`")]
    }
}
