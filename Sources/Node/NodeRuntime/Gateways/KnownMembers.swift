import ClusterModel
import DataDirectory
import EventLoop
import NodeLogging
import SystemIO

/// The addresses that a gateway connects to: the configured ones, and those of the members that it remembers in its
/// data directory.
@LoopActor struct KnownMembers {
    private let file: BackgroundFile
    private let seeds: [NodeAddress]
    /// The addresses by the UUIDs of the members' data directories.
    private var members: [String: NodeAddress] = [:]
    /// Whether a node has named the members since the gateway's start.
    private var isConfirmed: Bool = false

    init(_ loop: EventLoop, directory: String, seeds: [NodeAddress], log: NodeLog) {
        let path: String = directory + "/gateway.members"
        file = BackgroundFile(
            loop,
            path: path,
            log: log,
            failureMessage: "the members can't be stored, so the next start may need a configured address"
        )
        self.seeds = seeds
        // The file may describe another cluster if the configuration has changed.
        guard case .checked(let text)? = try? TextFile.readChecksummed(path), text.hasPrefix(header) else { return }
        for line in text.split(separator: "\n").dropFirst() {
            let words: [Substring] = line.split(separator: " ")
            if words.count == 2 { members[String(words[0])] = NodeAddress(words[1]) }
        }
    }

    private var header: String { "configured \(seeds.map(\.description).joined(separator: " "))\n" }

    var addresses: Set<NodeAddress> { Set(seeds).union(members.values) }

    /// Whether a node with this list belongs to the gateway's cluster. Without a key, nothing else shows that.
    func matches(_ list: [String: NodeAddress], from address: NodeAddress) -> Bool {
        list.keys.contains { members[$0] != nil } || !isConfirmed && seeds.contains(address)
    }

    /// - Parameter isFromMaster: whether members that the list lacks are forgotten.
    mutating func record(_ list: [String: NodeAddress], isFromMaster: Bool) {
        let isSameCluster: Bool = list.keys.contains { members[$0] != nil }
        let new: [String: NodeAddress] =
            isFromMaster || !isSameCluster && !isConfirmed ? list : members.merging(list) { known, _ in known }
        isConfirmed = true
        guard new != members else { return }
        members = new
        file.replace(with: header + new.map { "\($0.key) \($0.value)\n" }.sorted().joined())
    }
}
