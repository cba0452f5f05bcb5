package import ClusterModel
package import Consensus

extension NodeDirectory {
    /// What a node keeps about itself across restarts.
    package struct State {
        /// Made once with the folder.
        package var uuid: String
        /// Nil until the master gave one.
        package var id: NodeID?
        /// What it was told to be at first; what it is now is for the cluster to say.
        package var role: NodeKind
        package var cluster: String
        /// What it must remember of elections.
        package var hardState = HardState.initial
        /// It leads, or led last: its database may hold what no other node has.
        package var wrote = false
        /// Other nodes may have had what its database wrote before this node's disk had it.
        package var readAhead = false
        /// Its list of members ended elections, and others may elect still by the one before.
        package var othersMayElect = false
        /// What its database wrote up to here as master may not be the cluster's: that is to be found out before the database starts.
        package var unsettled: Position?
        /// The machine's start during which the node's database ran last.
        var boot: String?
        /// A crash may have left the database with the definition after this position done but not counted.
        package var doubtAfter: Position?
        /// Beside its journal is a mark of how far that was acknowledged.
        package var marksJournal = false
        /// There is a list of members.
        package var isListed = false
        /// It was removed from its cluster.
        package var isRemoved = false
        /// What it wrote as master is not the cluster's: until its log is the start of another master's, it neither votes nor stands.
        package var gaveWay = false
        /// An operator has paused failover: none but this master stands for election unasked.
        package var pausedFor: NodeID?
        /// A witness's: for whom it may vote.
        package var inSync: InSyncRecord?
    }
}

/// A line of a node's state that says nothing.
package struct NodeStateFault: Error, CustomStringConvertible {
    package let line: Substring

    package var description: String { line.isEmpty ? "something is missing in it" : "\"\(line.prefix(80))\" is no line of it" }
}

/// As text: a line `key=value` for each thing that is known. Lines of later versions are left out.
extension NodeDirectory.State {
    package var text: String {
        let known = [
            id.map { "id=\($0)" }, boot.map { "boot=\($0)" }, doubtAfter.map { "doubt=\($0)" }, "epoch=\(hardState.epoch)",
            hardState.votedFor.map { "vote=\($0)" }, wrote ? "wrote=yes" : nil, readAhead ? "ahead=yes" : nil,
            othersMayElect ? "elects=yes" : nil,
            unsettled.map { "unsettled=\($0)" }, marksJournal ? "mark=yes" : nil, isListed ? "listed=yes" : nil, isRemoved ? "removed=yes" : nil,
            gaveWay ? "gaveway=yes" : nil, inSync.map { "insync=\($0.text)" }, pausedFor.map { "paused=\($0)" },
        ]
        return (["uuid=\(uuid)", "role=\(role.rawValue)", "cluster=\(cluster)"] + known.compactMap { $0 }).map { $0 + "\n" }.joined()
    }

    /// What can't be read is no absent value: it is an error.
    package init(_ text: String) throws(NodeStateFault) {
        var lines: [Substring: Substring] = [:]
        for line in text.split(separator: "\n") {
            guard let equals = line.firstIndex(of: "="), lines.updateValue(line[line.index(after: equals)...], forKey: line[..<equals]) == nil else {
                throw NodeStateFault(line: line)
            }
        }
        func value<Value>(_ key: Substring, _ read: (Substring) -> Value?) throws(NodeStateFault) -> Value? {
            guard let text = lines[key] else { return nil }
            guard let value = read(text) else { throw NodeStateFault(line: "\(key)=\(text)") }
            return value
        }
        func flag(_ key: Substring) throws(NodeStateFault) -> Bool { try value(key) { $0 == "yes" ? true : nil } ?? false }
        /// "-" is before the first transaction.
        func position(_ key: Substring) throws(NodeStateFault) -> Position? {
            try value(key) { $0 == "-" ? .start : GTID($0).map { Position($0) } }
        }
        let role = try value("role") { NodeKind(rawValue: String($0)) }
        guard let uuid = lines["uuid"], !uuid.isEmpty, let role, let cluster = lines["cluster"] else { throw NodeStateFault(line: "") }
        self.init(
            uuid: String(uuid), id: try value("id") { NodeID($0) }, role: role, cluster: String(cluster), boot: lines["boot"].map { String($0) })
        doubtAfter = try position("doubt")
        let voted = try value("vote") { NodeID($0) }
        if let epoch = try value("epoch", { UInt64($0) }) {
            hardState = HardState(epoch: Epoch(rawValue: epoch), votedFor: voted)
        } else if voted != nil {
            throw NodeStateFault(line: "")
        }
        wrote = try flag("wrote")
        readAhead = try flag("ahead")
        othersMayElect = try flag("elects")
        unsettled = try position("unsettled")
        marksJournal = try flag("mark")
        isListed = try flag("listed")
        isRemoved = try flag("removed")
        gaveWay = try flag("gaveway")
        pausedFor = try value("paused") { NodeID($0) }
        inSync = try value("insync") { InSyncRecord(text: String($0)) }
    }
}

extension InSyncRecord {
    /// `epoch.number:id,id`
    package var text: String { "\(epoch).\(number):" + members.map { "\($0)" }.joined(separator: ",") }

    package init?(text: String) {
        let parts = text.split(separator: ":")
        guard parts.count == 2, let stamp = ConfigurationStamp(text: parts[0]) else { return nil }
        let words = parts[1].split(separator: ",")
        let members = words.compactMap { NodeID($0) }
        guard members.count == words.count else { return nil }
        self.init(epoch: stamp.epoch, number: stamp.version, members: members)
    }
}
