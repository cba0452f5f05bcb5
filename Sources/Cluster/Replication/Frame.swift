package import ClusterModel

/// What two nodes say to each other on a link, after the line `.link 1`.
///
/// On the wire: the length of what follows (32 bits, little-endian), the kind (one byte), the fields.
package enum Frame: Equatable, Sendable {
    /// Master to slave: who it is, and a number to prove the secret on.
    case challenge(Challenge)
    /// Slave to master: who it is, and its proof.
    case hello(Hello)
    /// Master to slave: its own proof, and the slave's id.
    case welcome(Welcome)
    /// Either way, before it closes: why.
    case refused(LinkRefusal)
    /// Slave to master: send what comes next. Of each writer of its log the last transaction, oldest first, as far back as it knows.
    case resume([GTID])
    /// Master to slave: the last transaction that both logs have; what the slave has beyond it goes, and what comes next follows on it.
    case resumeAt(Position)
    /// Master to slave: who belongs to the cluster, in the master's words.
    case members(String)
    /// Either way, from protocol version 2 on. The master sends its own after the hello, and the slave answers with its own.
    case profile(NodeProfile)
    /// Master to slave: binlog events, as its database logged them. The first begins here; the last may go on in what follows.
    case events([UInt8])
    /// Master to slave: the bytes that come next, wherever the frame before ended.
    case moreEvents([UInt8])
    /// Master to slave: the bytes of either of these, compressed by zlib, and how many they are.
    case packedEvents(count: UInt32, isMore: Bool = false, [UInt8])
    /// Master to slave: its binlog no longer holds, or never held, what the slave asked for.
    case gone(String)
    /// Master to slave, at every heartbeat: how far it is, and everybody it knows.
    case heartbeat(Heartbeat)
    /// Slave to master: how far it is.
    case ack(Ack)
    /// Slave to master: up to where must a read see that came now?
    case readIndex(UInt64)
    /// Master to slave: the answer, or why there is none.
    case readAnswer(UInt64, Position, refusal: String)
    /// Master to slave: more may be applied.
    case committed(Commitment)
    /// Between peers: send a whole copy of the database, of this kind.
    case snapshotWanted(SnapshotKind)
    /// The answer: it comes after so many others have theirs. Told again and again, as a sign of life.
    case snapshotQueued(ahead: UInt32)
    /// The next piece of the copy's stream.
    case snapshotData([UInt8])
    /// That was all of it.
    case snapshotDone(SnapshotDone)

    /// What the whole stream of a snapshot must come to.
    package struct SnapshotDone: Equatable, Sendable {
        /// Of the stream.
        package var bytes: UInt64
        /// XXH3 of the stream, 16 bytes, big-endian.
        package var digest: [UInt8]
        /// What the copied database had executed.
        package var position: Position

        package init(bytes: UInt64, digest: [UInt8], position: Position) {
            self.bytes = bytes
            self.digest = digest
            self.position = position
        }
    }
    /// On a connection between peers, where one asks: a request, its fields.
    case ask([String?])
    /// The answer: rows of fields.
    case response([[String?]])
    /// Why there is no answer.
    case requestFailed([String?])

    package struct Challenge: Equatable, Sendable {
        package var cluster: String
        package var master: NodeID
        package var epoch: Epoch
        /// Whether the master has a secret and will ask for a proof.
        package var secured: Bool
        /// 32 random bytes, then the uuid of the master's folder. Earlier releases leave that out, and take it for more random bytes.
        package var nonce: [UInt8]

        private static let randomBytes = 32
        private static let uuidBytesMax = 32

        /// - Parameter uuid: one that is too long, as none of a node is, is left out.
        static func nonce(_ random: [UInt8], uuid: String) -> [UInt8] {
            uuid.utf8.count <= uuidBytesMax && random.count == randomBytes ? random + Array(uuid.utf8) : random
        }

        /// Of the master's folder; nil where it does not say.
        package var uuid: String? {
            nonce.count > Self.randomBytes ? String(decoding: nonce[Self.randomBytes...], as: UTF8.self) : nil
        }

        package init(cluster: String, master: NodeID, epoch: Epoch, secured: Bool, nonce: [UInt8]) {
            self.cluster = cluster
            self.master = master
            self.epoch = epoch
            self.secured = secured
            self.nonce = nonce
        }
    }

    package struct Hello: Equatable, Sendable {
        package var cluster: String
        /// Made once with the node's data directory, so that a node is known again.
        package var uuid: String
        /// The id it has or wants; 0 asks for one.
        package var id: UInt32
        /// Where its clients reach it.
        package var address: String
        package var nonce: [UInt8]
        package var proof: [UInt8]
        /// It wants to vote and hold no data.
        package var isWitness: Bool

        package init(
            cluster: String, uuid: String, id: UInt32, address: String, nonce: [UInt8], proof: [UInt8], isWitness: Bool = false
        ) {
            self.isWitness = isWitness
            self.cluster = cluster
            self.uuid = uuid
            self.id = id
            self.address = address
            self.nonce = nonce
            self.proof = proof
        }
    }

    package struct Welcome: Equatable, Sendable {
        package var id: NodeID
        package var proof: [UInt8]

        package init(id: NodeID, proof: [UInt8]) {
            self.id = id
            self.proof = proof
        }
    }

    package struct Heartbeat: Equatable, Sendable {
        package var position: Position
        package var committed: Commitment
        /// Counts the master's heartbeats; an ack tells the last that was heard.
        package var number: UInt64
        /// The master's clock, milliseconds since 1970; only differences count.
        package var clockMs: UInt64
        package var nodes: [NodeStatus]

        package init(position: Position, committed: Commitment, number: UInt64, clockMs: UInt64, nodes: [NodeStatus]) {
            self.position = position
            self.number = number
            self.committed = committed
            self.clockMs = clockMs
            self.nodes = nodes
        }
    }

    package struct Ack: Equatable, Sendable {
        /// On the slave's disk.
        package var received: Position
        /// Executed by the slave's database.
        package var applied: Position
        /// One word on how the slave is; after a blank, why, where it can't apply.
        package var state: String
        /// The last heartbeat it heard.
        package var heartbeat: UInt64
        /// Which list of members it has on disk.
        package var members: String
        /// Bytes of frames of events that it has taken over this link, so that more may follow: see `FlightWindow`.
        package var taken: UInt64

        package init(received: Position, applied: Position, state: String, heartbeat: UInt64, members: String = "", taken: UInt64 = 0) {
            self.taken = taken
            self.heartbeat = heartbeat
            self.members = members
            self.received = received
            self.applied = applied
            self.state = state
        }
    }
}

/// What a copy of a database is made of.
package enum SnapshotKind: UInt8, Sendable, CaseIterable {
    /// The server's files.
    case physical = 0
    /// Statements that build databases and rows, for a server whose files are not the node's.
    case logical = 1
}

/// Why a node does not talk to another.
package struct LinkRefusal: Error, Equatable, Sendable {
    package enum Reason: UInt8, Sendable, CaseIterable {
        case otherCluster = 1
        case badProof = 2
        case secretMissing = 3
        case idTaken = 4
        case notMaster = 5
        case badFrame = 6
        case shuttingDown = 7
        case silent = 8
        case badStream = 9
        /// It has no snapshots to give, now or later.
        case noSnapshot = 10
        /// This one broke off; another may come through.
        case snapshotFailed = 11
        case removed = 12
        /// It may be let in a little later.
        case notYet = 13
        /// A change of master came after the one that made this node master.
        case laterEpoch = 14
        /// The servers' layouts differ. It is sent from protocol version 2 on.
        case incompatible = 15
    }

    package let reason: Reason
    /// What to tell the operator.
    package let words: String
    /// Of `notMaster`: where the master is, as `host:port`, if known; else empty.
    package let master: String

    /// To nodes that don't know the secret, and to earlier versions.
    package static let plain = LinkRefusal(
        .secretMissing,
        "nodes talk by TLS here, which takes the cluster's secret; a ddbnode build older than 0543cd3 has no TLS: stop all nodes to upgrade it")

    package init(_ reason: Reason, _ words: String, master: String = "") {
        self.reason = reason
        self.words = words
        self.master = master
    }
}
