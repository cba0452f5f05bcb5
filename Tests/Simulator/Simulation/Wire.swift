import BinlogFormat
import ClusterModel
import Consensus
import Replication

/// Turns entries and member lists into the contents of frames, and back. The bytes carry only an index into its tables.
struct Wire {
    static let identity: LinkIdentity = LinkIdentity(cluster: "simulated", prove: nil, equal: ==)
    static let nonce: [UInt8] = Array(repeating: 0, count: 32)
    static let timeoutMs: Int = 10 * SimulatedCluster.electionTimeoutMs
    /// The network damages no bytes, so every checksum may be the same.
    static let checksum: Checksum = { _, _ in 0 }

    private var entries: [Entry] = []
    private var lists: [MemberList] = []

    /// Each entry becomes a binlog transaction, whose events have the entry's index as their timestamp.
    mutating func frame(of batch: ArraySlice<Entry>) -> Frame {
        var bytes: [UInt8] = []
        for entry in batch {
            bytes +=
                EpochMarker.encodeTransaction(entry.gtid, timestamp: UInt32(entries.count), checksum: Self.checksum)
                ?? []
            entries.append(entry)
        }
        return .events(bytes)
    }

    func entries(in bytes: [UInt8]) -> [Entry] {
        bytes.withUnsafeBytes { all in
            var found: [Entry] = []
            var rest: UnsafeRawBufferPointer = all
            while let header = EventHeader(rest) {
                if header.type == .xid { found.append(entries[Int(header.timestamp)]) }
                rest = UnsafeRawBufferPointer(rebasing: rest[header.eventBytes...])
            }
            return found
        }
    }

    mutating func frame(of list: MemberList) -> Frame {
        lists.append(list)
        return .members("\(lists.count - 1)")
    }

    func list(in text: String) -> MemberList? { Int(text).map { lists[$0] } }
}

extension Frame {
    var isPartOfHandshake: Bool {
        switch self {
        case .challenge, .hello, .profile: true
        default: false
        }
    }
}

extension LinkRefusal {
    /// Whether one end has found that the other breaks the protocol.
    var isProtocolError: Bool { reason == .badFrame || reason == .badStream }
}
