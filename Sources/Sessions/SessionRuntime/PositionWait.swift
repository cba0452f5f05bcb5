import ClusterModel

/// `SELECT MASTER_GTID_WAIT('0-1-5', 2)` on the master: there MariaDB waits for what it gets from another server, in vain for a transaction of its own. An
/// application that carries a position from one node to another can't know which one is master.
struct PositionWait {
    private static let lead = Array("select master_gtid_wait".utf8)
    private static let bytesMax = 200
    private static let secondsMax = 86_400.0

    let position: Position
    let milliseconds: Int
    /// The call as it stands there, which names the column.
    let call: ArraySlice<UInt8>

    /// Nil: it is something else, or more than that.
    init?(_ sql: [UInt8]) {
        let count = Self.lead.count
        guard sql.count > count, sql.count <= Self.bytesMax, sql[7] | 0x20 == Self.lead[7], zip(sql, Self.lead).allSatisfy({ $0 | 0x20 == $1 | 0x20 })
        else { return nil }
        let rest = String(decoding: sql[count...], as: UTF8.self).split(separator: ";", omittingEmptySubsequences: true).first ?? ""
        let trimmed = rest.filter { $0 != " " }
        guard trimmed.first == "(", trimmed.last == ")" else { return nil }
        let values = trimmed.dropFirst().dropLast().split(separator: ",", omittingEmptySubsequences: false)
        guard let text = values.first, text.count > 2, text.first == text.last, "'\"".contains(text.first ?? "-"), values.count <= 2,
            let gtid = GTID(text.dropFirst().dropLast())
        else { return nil }
        guard let seconds = values.count == 1 ? Self.secondsMax : Double(values[1]), seconds >= 0 else { return nil }
        position = Position(gtid)
        milliseconds = Int(min(seconds, Self.secondsMax) * 1000)
        call = sql["select ".utf8.count..<(count + rest.utf8.count)]
    }

    /// What gives the same as the function.
    func answer(isReached: Bool) -> [UInt8] { Array("SELECT \(isReached ? 0 : -1) AS `".utf8) + call + [UInt8(ascii: "`")] }
}
