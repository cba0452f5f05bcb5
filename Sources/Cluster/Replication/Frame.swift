package import ClusterModel

/// A message between two nodes on a link, which starts with the line `.link 1`.
///
/// Wire format: the length of the rest (32 bits, little-endian), the kind (one byte), then the fields.
package enum Frame: Equatable, Sendable {
    /// Master to slave: the master's identity, and a nonce for the proof of the cluster secret.
    case challenge(Challenge)
    /// Slave to master: the slave's identity and its proof.
    case hello(Hello)
    /// Master to slave: the master's proof and the slave's ID.
    case welcome(Welcome)
    /// Either direction: the reason that the sender is about to close the link.
    case refused(LinkRefusal)
    /// Slave to master: requests the log. Lists the last transaction of each known writer of the slave's log, oldest
    /// first.
    case resume([GTID])
    /// Master to slave: the last transaction common to both logs. The slave discards anything after it, and the stream
    /// resumes there.
    case resumeAt(Position)
    /// Master to slave: the member list, serialized as text.
    case members(String)
    /// Either direction, from protocol version 2 on. The master sends its profile after the hello, and the slave
    /// responds with its own.
    case profile(NodeProfile)
    /// Master to slave: binlog events as the database logged them. Starts at an event boundary; the last event may
    /// continue in later frames.
    case events([UInt8])
    /// Master to slave: the bytes that follow the previous frame, which may have ended inside an event.
    case moreEvents([UInt8])
    /// Master to slave: the payload of `events` or `moreEvents` compressed with zlib, and its uncompressed length.
    case packedEvents(count: UInt32, isMore: Bool = false, [UInt8])
    /// Master to slave: the master's binlog no longer contains, or never contained, the requested transactions.
    case gone(String)
    /// Master to slave: the master's position and the status of all nodes that it knows.
    case heartbeat(Heartbeat)
    /// Slave to master: the slave's replication progress.
    case ack(Ack)
    /// Slave to master: requests the position that a read arriving now must observe.
    case readIndex(UInt64)
    /// Master to slave: the response to `readIndex`, or the reason that it was refused.
    case readAnswer(UInt64, Position, refusal: String)
    /// Master to slave: the commit position advanced, so more may be applied.
    case committed(CommitLimit)
    /// Between peers: requests a full copy of the database, of the given kind.
    case snapshotWanted(SnapshotKind)
    /// The number of requests queued ahead of this snapshot request. Sent repeatedly as a keepalive.
    case snapshotQueued(ahead: UInt32)
    /// The next piece of the snapshot stream.
    case snapshotData([UInt8])
    /// The end of the snapshot stream.
    case snapshotDone(SnapshotDone)

    /// The trailer of a snapshot stream, against which the receiver verifies it.
    package struct SnapshotDone: Equatable, Sendable {
        /// The length of the stream.
        package var bytes: UInt64
        /// The XXH3 hash of the stream: 16 bytes, big-endian.
        package var digest: [UInt8]
        /// The position that the copied database had executed.
        package var position: Position

        package init(bytes: UInt64, digest: [UInt8], position: Position) {
            self.bytes = bytes
            self.digest = digest
            self.position = position
        }
    }

    /// Between peers: a `PeerRequest` or a `PeerReply` as JSON.
    case message([UInt8])
    /// A server of peer requests sends this before `welcome`.
    case features([Feature])

    package struct Challenge: Equatable, Sendable {
        package var clusterName: String
        package var master: NodeID
        package var epoch: Epoch
        /// Whether the master has a cluster secret and requires a proof.
        package var requiresSecret: Bool
        /// 32 random bytes, then the UUID of the master's data directory. Earlier releases omit the UUID and treat it
        /// as more random bytes.
        package var nonce: [UInt8]

        private static let nonceRandomBytes = 32
        private static let uuidBytesMax = 32

        /// - Parameter uuid: Omitted if it is too long, which a node's UUID never is.
        static func nonce(_ random: [UInt8], uuid: String) -> [UInt8] {
            uuid.utf8.count <= uuidBytesMax && random.count == nonceRandomBytes ? random + Array(uuid.utf8) : random
        }

        /// The UUID of the master's data directory, or nil if the master did not send it.
        package var uuid: String? {
            nonce.count > Self.nonceRandomBytes ? String(decoding: nonce[Self.nonceRandomBytes...], as: UTF8.self) : nil
        }

        package init(cluster: String, master: NodeID, epoch: Epoch, secured: Bool, nonce: [UInt8]) {
            self.clusterName = cluster
            self.master = master
            self.epoch = epoch
            self.requiresSecret = secured
            self.nonce = nonce
        }
    }

    package struct Hello: Equatable, Sendable {
        package var clusterName: String
        /// Generated once with the node's data directory. Identifies the node when it reconnects.
        package var uuid: String
        /// The ID that the node has or requests; 0 asks the master to assign one.
        package var id: UInt32
        /// The address at which clients reach the node.
        package var address: String
        package var nonce: [UInt8]
        package var proof: [UInt8]
        /// Whether the node joins as a witness, which votes but stores no data.
        package var isWitness: Bool

        package init(
            cluster: String,
            uuid: String,
            id: UInt32,
            address: String,
            nonce: [UInt8],
            proof: [UInt8],
            isWitness: Bool = false
        ) {
            self.isWitness = isWitness
            self.clusterName = cluster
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
        package var commitLimit: CommitLimit
        /// The heartbeat's sequence number. An ack reports the last one received.
        package var number: UInt64
        /// The master's clock, in milliseconds since 1970. Only differences are meaningful.
        package var clockMs: UInt64
        package var nodes: [NodeStatus]

        package init(position: Position, committed: CommitLimit, number: UInt64, clockMs: UInt64, nodes: [NodeStatus]) {
            self.position = position
            self.number = number
            self.commitLimit = committed
            self.clockMs = clockMs
            self.nodes = nodes
        }
    }

    package struct Ack: Equatable, Sendable {
        /// The last transaction on the slave's disk.
        package var received: Position
        /// The last transaction that the slave's database has executed.
        package var applied: Position
        /// On the wire, the state's name is followed by a space and `cause`, if there is one.
        package var state: MemberState
        /// The reason for the state, such as the error of a database that cannot apply the log.
        package var cause: String?
        package var lastHeartbeatNumber: UInt64
        /// Identifies the member list that the slave has stored.
        package var memberListStamp: String
        /// The total bytes of events frames that the slave has consumed on this link, for flow control. See
        /// `FlowControlWindow`.
        package var consumedBytes: UInt64

        package init(
            received: Position,
            applied: Position,
            state: MemberState,
            cause: String? = nil,
            heartbeat: UInt64,
            members: String = "",
            taken: UInt64 = 0
        ) {
            self.consumedBytes = taken
            self.lastHeartbeatNumber = heartbeat
            self.memberListStamp = members
            self.received = received
            self.applied = applied
            self.state = state
            self.cause = cause
        }
    }
}

/// The format of a database snapshot.
package enum SnapshotKind: UInt8, Sendable, CaseIterable {
    /// The server's data files.
    case physical = 0
    /// SQL statements that recreate the databases and rows, for a server whose files the node does not manage.
    case logical = 1
}

/// The reason that a node refuses or closes a link.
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
        /// The node cannot provide snapshots, now or later.
        case noSnapshot = 10
        /// This snapshot failed, but a retry may succeed.
        case snapshotFailed = 11
        case removed = 12
        /// The node may be admitted if it retries shortly.
        case notYet = 13
        /// Another change of master has happened since this node became master.
        case laterEpoch = 14
        /// Server settings that must be equal on all nodes differ. Sent from protocol version 2 on.
        case incompatible = 15
        /// Another process runs with the joining node's identity.
        case copy = 16
    }

    package let reason: Reason
    /// The message for the operator.
    package let explanation: String
    /// For `notMaster`, the master's address as `host:port` if it is known. Otherwise empty.
    package let masterAddress: String

    /// The refusal of a plaintext connection, sent to nodes without the cluster secret and to earlier versions.
    package static let tlsRequired = LinkRefusal(
        .secretMissing,
        """
        this cluster requires TLS and the cluster secret; a ddbnode build older than 0543cd3 has no TLS: stop all \
        nodes to upgrade it
        """
    )

    package init(_ reason: Reason, _ explanation: String, master: String = "") {
        self.reason = reason
        self.explanation = explanation
        self.masterAddress = master
    }
}
