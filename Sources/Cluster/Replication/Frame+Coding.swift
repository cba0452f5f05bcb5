import ClusterModel

extension Frame {
    /// The maximum frame size. A larger event is split over several frames.
    package static let bytesMax = 1 << 20
    static let heartbeatNodesMax = 1000
    static let memberListBytesMax = 256 << 10
    /// The maximum number of writers in a `resume` frame. A log with more changes of master sends only the latest.
    package static let resumeWritersMax = 4096
    /// The maximum event bytes compressed at once. Compressing this much blocks the node for about ten milliseconds.
    static let compressedEventBytesMax = 256 << 10
    package static let snapshotPieceBytesMax = 256 << 10
    /// The size of the frame header: the length and the kind.
    static let headerBytes = 5

    enum Kind: UInt8 {
        case challenge = 1
        case hello, welcome, refused, resume, events, gone, heartbeat, ack, packedEvents, committed, snapshotWanted,
            snapshotQueued, snapshotData, snapshotDone, readIndex, readAnswer
        // Releases before 0.4.0 used the numbers 18 to 20.
        case resumeAt = 21
        case members, moreEvents, packedMoreEvents, profile, message, features

        var carriesLogEvents: Bool { self == .events || self == .moreEvents || isCompressedLog }
        var isCompressedLog: Bool { self == .packedEvents || self == .packedMoreEvents }
    }

    /// Appends the frame in wire format.
    package func encode(into out: inout [UInt8]) {
        if case .events(let events) = self { return Frame.append(.events, events, to: &out) }
        if case .moreEvents(let events) = self { return Frame.append(.moreEvents, events, to: &out) }
        if case .snapshotData(let piece) = self { return Frame.append(.snapshotData, piece, to: &out) }
        var writer = ByteWriter()
        let kind = writePayload(&writer)
        Frame.append(kind, writer.bytes, to: &out)
    }

    static func append(_ kind: Kind, _ fields: some Collection<UInt8>, to out: inout [UInt8]) {
        withUnsafeBytes(of: UInt32(fields.count + 1).littleEndian) { out.append(contentsOf: $0) }
        out.append(kind.rawValue)
        out.append(contentsOf: fields)
    }

    private func writePayload(_ w: inout ByteWriter) -> Kind {
        switch self {
        case .challenge(let value):
            w.writeString(value.clusterName)
            w.writeInteger(value.master.rawValue)
            w.writeInteger(value.epoch.rawValue)
            w.writeInteger(UInt8(value.requiresSecret ? 1 : 0))
            w.writeString(value.nonce)
            return .challenge
        case .hello(let value):
            for text in [value.clusterName, value.uuid, value.address] { w.writeString(text) }
            w.writeInteger(value.id)
            w.writeString(value.nonce)
            w.writeString(value.proof)
            w.writeInteger(UInt8(value.isWitness ? 1 : 0))
            return .hello
        case .welcome(let value):
            w.writeInteger(value.id.rawValue)
            w.writeString(value.proof)
            return .welcome
        case .refused(let value):
            w.writeInteger(value.reason.rawValue)
            w.writeString(value.explanation)
            w.writeString(value.masterAddress)
            return .refused
        case .resume(let ends):
            w.writeInteger(UInt32(ends.count))
            for end in ends { w.writePosition(Position(end)) }
            return .resume
        case .resumeAt(let position):
            w.writePosition(position)
            return .resumeAt
        case .members(let text):
            w.writeString(text)
            return .members
        case .profile(let profile):
            w.writeRows(profile.wireRows)
            return .profile
        case .events(let events):
            w.bytes = events
            return .events
        case .moreEvents(let events):
            w.bytes = events
            return .moreEvents
        case .packedEvents(let count, let isMore, let bytes):
            w.writeInteger(count)
            w.bytes += bytes
            return isMore ? .packedMoreEvents : .packedEvents
        case .gone(let explanation):
            w.writeString(explanation)
            return .gone
        case .heartbeat(let value):
            w.writePosition(value.position)
            w.writeCommitLimit(value.commitLimit)
            w.writeInteger(value.number)
            w.writeInteger(value.clockMs)
            w.writeInteger(UInt32(value.nodes.count))
            for node in value.nodes { w.writeNodeStatus(node) }
            return .heartbeat
        case .ack(let value):
            w.writePosition(value.received)
            w.writePosition(value.applied)
            w.writeString(value.cause.map { "\(value.state) \($0)" } ?? "\(value.state)")
            w.writeInteger(value.lastHeartbeatNumber)
            w.writeString(value.memberListStamp)
            w.writeInteger(value.consumedBytes)
            return .ack
        case .readIndex(let number):
            w.writeInteger(number)
            return .readIndex
        case .readAnswer(let number, let position, let refusal):
            w.writeInteger(number)
            w.writePosition(position)
            w.writeString(refusal)
            return .readAnswer
        case .committed(let commitment):
            w.writeCommitLimit(commitment)
            return .committed
        case .snapshotWanted(let kind):
            // A physical request has no field, for compatibility with versions that know only that kind.
            if kind != .physical { w.writeInteger(kind.rawValue) }
            return .snapshotWanted
        case .snapshotQueued(let ahead):
            w.writeInteger(ahead)
            return .snapshotQueued
        case .snapshotData(let piece):
            w.bytes = piece
            return .snapshotData
        case .snapshotDone(let value):
            w.writeInteger(value.bytes)
            w.writeString(value.digest)
            w.writePosition(value.position)
            return .snapshotDone
        case .message(let bytes):
            w.bytes = bytes
            return .message
        case .features(let features):
            w.writeFields(features.map(\.rawValue))
            return .features
        }
    }

    /// Returns nil if the bytes are not a valid frame of a kind that this version knows.
    static func decode(kind: UInt8, _ bytes: UnsafeRawBufferPointer) -> Frame? {
        guard let kind = Kind(rawValue: kind) else { return nil }
        if kind == .events { return .events(Array(bytes)) }
        if kind == .message { return .message(Array(bytes)) }
        if kind == .moreEvents { return .moreEvents(Array(bytes)) }
        if kind == .snapshotData { return bytes.count <= snapshotPieceBytesMax ? .snapshotData(Array(bytes)) : nil }
        var r = ByteReader(bytes)
        if kind.isCompressedLog {
            guard let count = r.readInteger(UInt32.self), count <= compressedEventBytesMax else { return nil }
            return .packedEvents(
                count: count,
                isMore: kind == .packedMoreEvents,
                Array(bytes[MemoryLayout<UInt32>.size...])
            )
        }
        guard let frame = readPayload(kind, &r), r.isAtEnd else { return nil }
        return frame
    }

    private static func readPayload(_ kind: Kind, _ r: inout ByteReader) -> Frame? {
        switch kind {
        case .challenge:
            guard let cluster = r.readString(), let master = r.readInteger(UInt32.self).flatMap(NodeID.init(rawValue:)),
                let epoch = r.readInteger(UInt64.self),
                let secured = r.readInteger(UInt8.self), let nonce = r.readBytes(max: 64)
            else { return nil }
            return .challenge(
                Challenge(
                    cluster: cluster,
                    master: master,
                    epoch: Epoch(rawValue: epoch),
                    secured: secured != 0,
                    nonce: nonce
                )
            )
        case .hello:
            guard let cluster = r.readString(), let uuid = r.readString(max: 64), let address = r.readString(),
                let id = r.readInteger(UInt32.self), let nonce = r.readBytes(max: 64), let proof = r.readBytes(max: 64),
                let isWitness = r.readInteger(UInt8.self)
            else { return nil }
            return .hello(
                Hello(
                    cluster: cluster,
                    uuid: uuid,
                    id: id,
                    address: address,
                    nonce: nonce,
                    proof: proof,
                    isWitness: isWitness != 0
                )
            )
        case .welcome:
            guard let id = r.readInteger(UInt32.self).flatMap(NodeID.init(rawValue:)), let proof = r.readBytes(max: 64)
            else { return nil }
            return .welcome(Welcome(id: id, proof: proof))
        case .refused:
            guard let reason = r.readInteger(UInt8.self).flatMap(LinkRefusal.Reason.init(rawValue:)),
                let explanation = r.readString(max: 4096), let master = r.readString()
            else { return nil }
            return .refused(LinkRefusal(reason, explanation, master: master))
        case .resume: return r.readGTIDList().map { .resume($0) }
        case .resumeAt: return r.readPosition().map { .resumeAt($0) }
        case .profile: return r.readRows().map { .profile(NodeProfile(rows: $0)) }
        case .members: return r.readString(max: memberListBytesMax).map { .members($0) }
        case .events, .moreEvents, .packedEvents, .packedMoreEvents, .snapshotData, .message: return nil
        case .features: return r.readFields().map { .features($0.compactMap { $0.map(Feature.init) }) }
        case .readIndex: return r.readInteger(UInt64.self).map { .readIndex($0) }
        case .readAnswer:
            guard let number = r.readInteger(UInt64.self), let position = r.readPosition(),
                let refusal = r.readString(max: 4096)
            else { return nil }
            return .readAnswer(number, position, refusal: refusal)
        case .committed: return r.readCommitLimit().map { .committed($0) }
        case .gone: return r.readString(max: 4096).map { .gone($0) }
        case .heartbeat: return heartbeat(&r)
        case .ack:
            guard let received = r.readPosition(), let applied = r.readPosition(), let state = r.readString(),
                let heartbeat = r.readInteger(UInt64.self),
                let members = r.readString(), let taken = r.readInteger(UInt64.self)
            else { return nil }
            let name = state.prefix { $0 != " " }
            let cause = name.endIndex == state.endIndex ? nil : String(state[name.endIndex...].dropFirst())
            return .ack(
                Ack(
                    received: received,
                    applied: applied,
                    state: MemberState(name: String(name)),
                    cause: cause,
                    heartbeat: heartbeat,
                    members: members,
                    taken: taken
                )
            )
        case .snapshotWanted:
            if r.isAtEnd { return .snapshotWanted(.physical) }
            return r.readInteger(UInt8.self).flatMap(SnapshotKind.init(rawValue:)).map { .snapshotWanted($0) }
        case .snapshotQueued: return r.readInteger(UInt32.self).map { .snapshotQueued(ahead: $0) }
        case .snapshotDone:
            guard let bytes = r.readInteger(UInt64.self), let digest = r.readBytes(max: 16), digest.count == 16,
                let position = r.readPosition()
            else {
                return nil
            }
            return .snapshotDone(SnapshotDone(bytes: bytes, digest: digest, position: position))
        }
    }

    private static func heartbeat(_ r: inout ByteReader) -> Frame? {
        guard let position = r.readPosition(), let committed = r.readCommitLimit(),
            let number = r.readInteger(UInt64.self), let clock = r.readInteger(UInt64.self),
            let count = r.readInteger(UInt32.self),
            count <= heartbeatNodesMax
        else { return nil }
        var nodes: [NodeStatus] = []
        for _ in 0..<count {
            guard let node = r.readNodeStatus() else { return nil }
            nodes.append(node)
        }
        return .heartbeat(
            Heartbeat(position: position, committed: committed, number: number, clockMs: clock, nodes: nodes)
        )
    }
}

extension ByteWriter {
    fileprivate mutating func writeCommitLimit(_ commitment: CommitLimit) {
        switch commitment {
        case .all: writeInteger(UInt8(0))
        case .upTo(let position):
            writeInteger(UInt8(1))
            self.writePosition(position)
        }
    }

    fileprivate mutating func writeNodeStatus(_ node: NodeStatus) {
        writeInteger(node.id.rawValue)
        writeString(node.role.rawValue)
        writeString(node.address)
        writeString(node.state.description)
        writePosition(node.receivedPosition)
        writePosition(node.appliedPosition)
        writeInteger(Int64(node.lagMs ?? -1))
        writeInteger(Int64(node.lastSeenMs ?? -1))
    }
}

extension ByteReader {
    fileprivate mutating func readGTIDList() -> [GTID]? {
        guard let count = readInteger(UInt32.self), count <= Frame.resumeWritersMax else { return nil }
        var ends: [GTID] = []
        for _ in 0..<count {
            guard let gtid = readPosition()?.gtid else { return nil }
            ends.append(gtid)
        }
        return ends
    }

    fileprivate mutating func readCommitLimit() -> CommitLimit? {
        switch readInteger(UInt8.self) {
        case 0: .all
        case 1: readPosition().map { .upTo($0) }
        default: nil
        }
    }

    fileprivate mutating func readNodeStatus() -> NodeStatus? {
        guard let id = readInteger(UInt32.self).flatMap(NodeID.init(rawValue:)),
            let role = readString().flatMap(NodeKind.init(rawValue:)), let address = readString(),
            let state = readString(), let received = readPosition(), let applied = readPosition(),
            let lag = readInteger(Int64.self), let seen = readInteger(Int64.self)
        else { return nil }
        return NodeStatus(
            id: id,
            role: role,
            address: address,
            state: MemberState(name: state),
            received: received,
            applied: applied,
            lagMs: lag < 0 ? nil : Int(lag),
            lastSeenMs: seen < 0 ? nil : Int(seen)
        )
    }
}

/// Splits a link's byte stream into frames.
package struct FrameReader: Sendable {
    private var buffer: [UInt8] = []
    private var readOffset = 0
    /// The total size of all events frames read so far.
    package private(set) var logBytesRead: UInt64 = 0

    package init() {}

    /// The number of buffered bytes that do not form a complete frame yet.
    package var pendingBytes: Int { buffer.count - readOffset }

    package mutating func append(_ bytes: UnsafeRawBufferPointer) {
        if readOffset == buffer.count {
            buffer.removeAll(keepingCapacity: buffer.capacity <= 1 << 20)
            readOffset = 0
        } else if readOffset > 1 << 16, readOffset > buffer.count / 2 {
            buffer.removeSubrange(..<readOffset)
            readOffset = 0
        }
        buffer.append(contentsOf: bytes)
    }

    /// Returns the next complete frame, or nil if more input is needed. Throws if the peer violates the protocol.
    package mutating func next() throws(LinkRefusal) -> Frame? {
        guard pendingBytes >= Frame.headerBytes else { return nil }
        let (count, kind) = buffer.withUnsafeBytes {
            (
                Int(UInt32(littleEndian: $0.loadUnaligned(fromByteOffset: readOffset, as: UInt32.self))),
                $0[readOffset + 4]
            )
        }
        guard count >= 1, count <= Frame.bytesMax else {
            throw LinkRefusal(
                .badFrame,
                "a frame of \(count) bytes and kind \(kind) is not valid in this version of ddbnode"
            )
        }
        guard pendingBytes >= 4 + count else { return nil }
        let fields = (readOffset + 5)..<(readOffset + 4 + count)
        let frame = buffer.withUnsafeBytes { Frame.decode(kind: kind, UnsafeRawBufferPointer(rebasing: $0[fields])) }
        readOffset += 4 + count
        if Frame.Kind(rawValue: kind)?.carriesLogEvents ?? false { logBytesRead += UInt64(4 + count) }
        if let frame { return frame }
        throw LinkRefusal(.badFrame, "a frame of kind \(kind) could not be read")
    }
}
