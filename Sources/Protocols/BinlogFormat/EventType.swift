/// The type code of a binlog event. Types that are not named here are forwarded like any other.
///
/// Source: https://mariadb.com/kb/en/2-binlog-event-header/
package struct EventType: RawRepresentable, Hashable, Sendable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// The operator of `RawRepresentable` is generic, and costs a dynamic call for each event.
    package static func == (one: EventType, other: EventType) -> Bool { one.rawValue == other.rawValue }

    /// A statement; also the COMMIT or ROLLBACK that ends a transaction without an XID.
    package static let query = EventType(rawValue: 2)
    /// The server shut down.
    package static let stop = EventType(rawValue: 3)
    /// The next file's name.
    package static let rotate = EventType(rawValue: 4)
    /// The AUTO_INCREMENT or LAST_INSERT_ID value of the statement that follows.
    package static let intvar = EventType(rawValue: 5)
    /// A block of the file that LOAD DATA reads.
    package static let appendBlock = EventType(rawValue: 9)
    /// RAND()'s seeds for the statement that follows.
    package static let rand = EventType(rawValue: 13)
    /// The value of a user variable for the statement that follows.
    package static let userVar = EventType(rawValue: 14)
    /// The first event of a file.
    package static let formatDescription = EventType(rawValue: 15)
    /// The commit of a transaction.
    package static let xid = EventType(rawValue: 16)
    /// The first block of the file that LOAD DATA reads.
    package static let beginLoadQuery = EventType(rawValue: 17)
    /// The LOAD DATA statement itself, after its blocks.
    package static let executeLoadQuery = EventType(rawValue: 18)
    /// Identifies the table that the following row events change.
    package static let tableMap = EventType(rawValue: 19)
    package static let writeRowsV1 = EventType(rawValue: 23)
    package static let updateRowsV1 = EventType(rawValue: 24)
    package static let deleteRowsV1 = EventType(rawValue: 25)
    /// The writer lost events.
    package static let incident = EventType(rawValue: 26)
    /// A keepalive from an idle sender. It never occurs in a file.
    package static let heartbeat = EventType(rawValue: 27)
    package static let writeRowsV2 = EventType(rawValue: 30)
    package static let updateRowsV2 = EventType(rawValue: 31)
    package static let deleteRowsV2 = EventType(rawValue: 32)
    /// The end of a prepared XA transaction.
    package static let xaPrepare = EventType(rawValue: 38)
    /// The text of the statement that produced the following row events, for information only.
    package static let annotateRows = EventType(rawValue: 160)
    /// The oldest file that crash recovery needs.
    package static let binlogCheckpoint = EventType(rawValue: 161)
    /// The start of a group.
    package static let gtid = EventType(rawValue: 162)
    /// The GTID state at the start of a file.
    package static let gtidList = EventType(rawValue: 163)
    /// The rest of the file is encrypted.
    package static let startEncryption = EventType(rawValue: 164)
    package static let queryCompressed = EventType(rawValue: 165)
    package static let writeRowsCompressedV1 = EventType(rawValue: 166)
    package static let updateRowsCompressedV1 = EventType(rawValue: 167)
    package static let deleteRowsCompressedV1 = EventType(rawValue: 168)
    package static let writeRowsCompressedV2 = EventType(rawValue: 169)
    package static let updateRowsCompressedV2 = EventType(rawValue: 170)
    package static let deleteRowsCompressedV2 = EventType(rawValue: 171)

    /// True for the events that carry rows, compressed or not, of either version.
    package var carriesRows: Bool {
        switch rawValue {
        case 23...25, 30...32, 166...171: true
        default: false
        }
    }

    /// Such an event never ends a standalone group.
    var isContextForNextEvent: Bool {
        switch self {
        case .intvar, .rand, .userVar, .tableMap, .annotateRows, .beginLoadQuery, .appendBlock: true
        default: false
        }
    }
}
