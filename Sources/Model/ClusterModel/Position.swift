/// A position in the cluster's transaction history: the last GTID of domain 0, or nil before the first transaction.
///
/// The cluster uses one domain, whose sequence number increases regardless of which node writes, so positions compare
/// by sequence number.
package struct Position: Hashable, Sendable, Comparable, CustomStringConvertible {
    package let gtid: GTID?

    package init(_ gtid: GTID?) { self.gtid = gtid }

    /// The position before the first transaction.
    package static let start = Position(nil)

    /// Parses a `gtid_slave_pos` or `gtid_binlog_pos` value: a comma-separated list, of which only the entry for domain
    /// 0 is used.
    ///
    /// An empty list yields `start`. Returns nil if an entry is not a GTID.
    package init?(list text: some StringProtocol) {
        var found: GTID?
        for part in text.split(separator: ",") {
            guard let gtid = GTID(part.drop(while: { $0 == " " })) else { return nil }
            if gtid.domain == 0 { found = gtid }
        }
        self.init(found)
    }

    package var sequence: UInt64 { gtid?.sequence ?? 0 }

    /// Whether `gtid` immediately follows this position.
    ///
    /// Unless sessions set sequence numbers, the database assigns them consecutively, even across failures, kills and
    /// rollbacks.
    package func isFollowed(by gtid: GTID) -> Bool { gtid.sequence > 0 && gtid.sequence - 1 == sequence }

    /// The GTID, or `-` before the first transaction, because a protocol value cannot be empty.
    package var description: String { gtid?.description ?? "-" }

    package static func < (a: Position, b: Position) -> Bool { a.sequence < b.sequence }
}
