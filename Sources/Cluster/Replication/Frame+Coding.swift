import ClusterModel

extension Frame {
    /// The maximum frame size. A larger event is split over several frames.
    package static let bytesMax = 1 << 20
    static let nodesMax = 1000
    static let membersBytesMax = 256 << 10
    /// The maximum number of writers in a `resume` frame. A log with more changes of master sends only the latest.
    package static let writersMax = 4096
    /// The maximum event bytes compressed at once. Compressing this much blocks the node for about ten milliseconds.
    static let compressedEventBytesMax = 256 << 10
    package static let snapshotPieceBytesMax = 256 << 10
    /// The size of the frame header: the length and the kind.
    static let headBytes = 5

    enum Kind: UInt8 {
        case challenge = 1
        case hello, welcome, refused, resume, events, gone, heartbeat, ack, packedEvents, committed, snapshotWanted, snapshotQueued, snapshotData,
            snapshotDone, readIndex, readAnswer, ask, response, requestFailed, resumeAt, members, moreEvents, packedMoreEvents, profile

        var isLog: Bool { self == .events || self == .moreEvents || isCompressedLog }
        var isCompressedLog: Bool { self == .packedEvents || self == .packedMoreEvents }
    }

    /// Appends the frame in wire format.
    package func encode(into out: inout [UInt8]) {
        if case .events(let events) = self { return Frame.append(.events, events, to: &out) }
        if case .moreEvents(let events) = self { return Frame.append(.moreEvents, events, to: &out) }
        if case .snapshotData(let piece) = self { return Frame.append(.snapshotData, piece, to: &out) }
        var writer = ByteWriter()
        let kind = write(&writer)
        Frame.append(kind, writer.bytes, to: &out)
    }

    static func append(_ kind: Kind, _ fields: some Collection<UInt8>, to out: inout [UInt8]) {
        withUnsafeBytes(of: UInt32(fields.count + 1).littleEndian) { out.append(contentsOf: $0) }
        out.append(kind.rawValue)
        out.append(contentsOf: fields)
    }

    private func write(_ w: inout ByteWriter) -> Kind {
        switch self {
        case .challenge(let value):
            w.string(value.cluster)
            w.number(value.master.rawValue)
            w.number(value.epoch.rawValue)
            w.number(UInt8(value.secured ? 1 : 0))
            w.string(value.nonce)
            return .challenge
        case .hello(let value):
            for text in [value.cluster, value.uuid, value.address] { w.string(text) }
            w.number(value.id)
            w.string(value.nonce)
            w.string(value.proof)
            w.number(UInt8(value.isWitness ? 1 : 0))
            return .hello
        case .welcome(let value):
            w.number(value.id.rawValue)
            w.string(value.proof)
            return .welcome
        case .refused(let value):
            w.number(value.reason.rawValue)
            w.string(value.explanation)
            w.string(value.master)
            return .refused
        case .resume(let ends):
            w.number(UInt32(ends.count))
            for end in ends { w.position(Position(end)) }
            return .resume
        case .resumeAt(let position):
            w.position(position)
            return .resumeAt
        case .members(let text):
            w.string(text)
            return .members
        case .profile(let profile):
            w.rows(profile.rows)
            return .profile
        case .events(let events):
            w.bytes = events
            return .events
        case .moreEvents(let events):
            w.bytes = events
            return .moreEvents
        case .packedEvents(let count, let isMore, let bytes):
            w.number(count)
            w.bytes += bytes
            return isMore ? .packedMoreEvents : .packedEvents
        case .gone(let explanation):
            w.string(explanation)
            return .gone
        case .heartbeat(let value):
            w.position(value.position)
            w.commitment(value.committed)
            w.number(value.number)
            w.number(value.clockMs)
            w.number(UInt32(value.nodes.count))
            for node in value.nodes { w.node(node) }
            return .heartbeat
        case .ack(let value):
            w.position(value.received)
            w.position(value.applied)
            w.string(value.cause.map { "\(value.state) \($0)" } ?? "\(value.state)")
            w.number(value.heartbeat)
            w.string(value.members)
            w.number(value.taken)
            return .ack
        case .readIndex(let number):
            w.number(number)
            return .readIndex
        case .readAnswer(let number, let position, let refusal):
            w.number(number)
            w.position(position)
            w.string(refusal)
            return .readAnswer
        case .committed(let commitment):
            w.commitment(commitment)
            return .committed
        case .snapshotWanted(let kind):
            // A physical request has no field, for compatibility with versions that know only that kind.
            if kind != .physical { w.number(kind.rawValue) }
            return .snapshotWanted
        case .snapshotQueued(let ahead):
            w.number(ahead)
            return .snapshotQueued
        case .snapshotData(let piece):
            w.bytes = piece
            return .snapshotData
        case .snapshotDone(let value):
            w.number(value.bytes)
            w.string(value.digest)
            w.position(value.position)
            return .snapshotDone
        case .ask(let fields):
            w.fields(fields)
            return .ask
        case .response(let rows):
            w.rows(rows)
            return .response
        case .requestFailed(let fields):
            w.fields(fields)
            return .requestFailed
        }
    }

    /// Returns nil if the bytes are not a valid frame of a kind that this version knows.
    static func decode(kind: UInt8, _ bytes: UnsafeRawBufferPointer) -> Frame? {
        guard let kind = Kind(rawValue: kind) else { return nil }
        if kind == .events { return .events(Array(bytes)) }
        if kind == .moreEvents { return .moreEvents(Array(bytes)) }
        if kind == .snapshotData { return bytes.count <= snapshotPieceBytesMax ? .snapshotData(Array(bytes)) : nil }
        var r = ByteReader(bytes)
        if kind.isCompressedLog {
            guard let count = r.number(UInt32.self), count <= compressedEventBytesMax else { return nil }
            return .packedEvents(count: count, isMore: kind == .packedMoreEvents, Array(bytes[MemoryLayout<UInt32>.size...]))
        }
        guard let frame = read(kind, &r), r.isAtEnd else { return nil }
        return frame
    }

    private static func read(_ kind: Kind, _ r: inout ByteReader) -> Frame? {
        switch kind {
        case .challenge:
            guard let cluster = r.string(), let master = r.number(UInt32.self).flatMap(NodeID.init(rawValue:)), let epoch = r.number(UInt64.self),
                let secured = r.number(UInt8.self), let nonce = r.bytes(max: 64)
            else { return nil }
            return .challenge(Challenge(cluster: cluster, master: master, epoch: Epoch(rawValue: epoch), secured: secured != 0, nonce: nonce))
        case .hello:
            guard let cluster = r.string(), let uuid = r.string(max: 64), let address = r.string(), let id = r.number(UInt32.self),
                let nonce = r.bytes(max: 64), let proof = r.bytes(max: 64), let isWitness = r.number(UInt8.self)
            else { return nil }
            return .hello(Hello(cluster: cluster, uuid: uuid, id: id, address: address, nonce: nonce, proof: proof, isWitness: isWitness != 0))
        case .welcome:
            guard let id = r.number(UInt32.self).flatMap(NodeID.init(rawValue:)), let proof = r.bytes(max: 64) else { return nil }
            return .welcome(Welcome(id: id, proof: proof))
        case .refused:
            guard let reason = r.number(UInt8.self).flatMap(LinkRefusal.Reason.init(rawValue:)), let explanation = r.string(max: 4096),
                let master = r.string()
            else { return nil }
            return .refused(LinkRefusal(reason, explanation, master: master))
        case .resume: return r.ends().map { .resume($0) }
        case .resumeAt: return r.position().map { .resumeAt($0) }
        case .profile: return r.rows().map { .profile(NodeProfile(rows: $0)) }
        case .members: return r.string(max: membersBytesMax).map { .members($0) }
        case .events, .moreEvents, .packedEvents, .packedMoreEvents, .snapshotData: return nil
        case .readIndex: return r.number(UInt64.self).map { .readIndex($0) }
        case .readAnswer:
            guard let number = r.number(UInt64.self), let position = r.position(), let refusal = r.string(max: 4096) else { return nil }
            return .readAnswer(number, position, refusal: refusal)
        case .committed: return r.commitment().map { .committed($0) }
        case .ask: return r.fields().map { .ask($0) }
        case .response: return r.rows().map { .response($0) }
        case .requestFailed: return r.fields().map { .requestFailed($0) }
        case .gone: return r.string(max: 4096).map { .gone($0) }
        case .heartbeat: return heartbeat(&r)
        case .ack:
            guard let received = r.position(), let applied = r.position(), let state = r.string(), let heartbeat = r.number(UInt64.self),
                let members = r.string(), let taken = r.number(UInt64.self)
            else { return nil }
            let name = state.prefix { $0 != " " }
            let cause = name.endIndex == state.endIndex ? nil : String(state[name.endIndex...].dropFirst())
            return .ack(
                Ack(
                    received: received, applied: applied, state: MemberState(name: String(name)), cause: cause, heartbeat: heartbeat,
                    members: members, taken: taken))
        case .snapshotWanted:
            if r.isAtEnd { return .snapshotWanted(.physical) }
            return r.number(UInt8.self).flatMap(SnapshotKind.init(rawValue:)).map { .snapshotWanted($0) }
        case .snapshotQueued: return r.number(UInt32.self).map { .snapshotQueued(ahead: $0) }
        case .snapshotDone:
            guard let bytes = r.number(UInt64.self), let digest = r.bytes(max: 16), digest.count == 16, let position = r.position() else {
                return nil
            }
            return .snapshotDone(SnapshotDone(bytes: bytes, digest: digest, position: position))
        }
    }

    private static func heartbeat(_ r: inout ByteReader) -> Frame? {
        guard let position = r.position(), let committed = r.commitment(), let number = r.number(UInt64.self), let clock = r.number(UInt64.self),
            let count = r.number(UInt32.self),
            count <= nodesMax
        else { return nil }
        var nodes: [NodeStatus] = []
        for _ in 0..<count {
            guard let node = r.node() else { return nil }
            nodes.append(node)
        }
        return .heartbeat(Heartbeat(position: position, committed: committed, number: number, clockMs: clock, nodes: nodes))
    }
}

extension ByteWriter {
    fileprivate mutating func commitment(_ commitment: CommitLimit) {
        switch commitment {
        case .all: number(UInt8(0))
        case .upTo(let position):
            number(UInt8(1))
            self.position(position)
        }
    }

    fileprivate mutating func node(_ node: NodeStatus) {
        number(node.id.rawValue)
        string(node.role.rawValue)
        string(node.address)
        string(node.state.description)
        position(node.received)
        position(node.applied)
        number(Int64(node.lagMs ?? -1))
        number(Int64(node.lastSeenMs ?? -1))
    }
}

extension ByteReader {
    fileprivate mutating func ends() -> [GTID]? {
        guard let count = number(UInt32.self), count <= Frame.writersMax else { return nil }
        var ends: [GTID] = []
        for _ in 0..<count {
            guard let gtid = position()?.gtid else { return nil }
            ends.append(gtid)
        }
        return ends
    }

    fileprivate mutating func commitment() -> CommitLimit? {
        switch number(UInt8.self) {
        case 0: .all
        case 1: position().map { .upTo($0) }
        default: nil
        }
    }

    fileprivate mutating func node() -> NodeStatus? {
        guard let id = number(UInt32.self).flatMap(NodeID.init(rawValue:)), let role = string().flatMap(NodeKind.init(rawValue:)),
            let address = string(),
            let state = string(), let received = position(), let applied = position(), let lag = number(Int64.self), let seen = number(Int64.self)
        else { return nil }
        return NodeStatus(
            id: id, role: role, address: address, state: MemberState(name: state), received: received, applied: applied,
            lagMs: lag < 0 ? nil : Int(lag),
            lastSeenMs: seen < 0 ? nil : Int(seen))
    }
}

/// Splits a link's byte stream into frames.
package struct FrameReader: Sendable {
    private var buffer: [UInt8] = []
    private var start = 0
    /// The total size of all events frames read so far.
    package private(set) var logBytes: UInt64 = 0

    package init() {}

    /// The number of buffered bytes that do not form a complete frame yet.
    package var pendingBytes: Int { buffer.count - start }

    package mutating func append(_ bytes: UnsafeRawBufferPointer) {
        if start == buffer.count {
            buffer.removeAll(keepingCapacity: buffer.capacity <= 1 << 20)
            start = 0
        } else if start > 1 << 16, start > buffer.count / 2 {
            buffer.removeSubrange(..<start)
            start = 0
        }
        buffer.append(contentsOf: bytes)
    }

    /// Returns the next complete frame, or nil if more input is needed. Throws if the peer violates the protocol.
    package mutating func next() throws(LinkRefusal) -> Frame? {
        guard pendingBytes >= Frame.headBytes else { return nil }
        let (count, kind) = buffer.withUnsafeBytes {
            (Int(UInt32(littleEndian: $0.loadUnaligned(fromByteOffset: start, as: UInt32.self))), $0[start + 4])
        }
        guard count >= 1, count <= Frame.bytesMax else {
            throw LinkRefusal(.badFrame, "a frame of \(count) bytes and kind \(kind) is not valid in this version of ddbnode")
        }
        guard pendingBytes >= 4 + count else { return nil }
        let fields = (start + 5)..<(start + 4 + count)
        let frame = buffer.withUnsafeBytes { Frame.decode(kind: kind, UnsafeRawBufferPointer(rebasing: $0[fields])) }
        start += 4 + count
        if Frame.Kind(rawValue: kind)?.isLog ?? false { logBytes += UInt64(4 + count) }
        if let frame { return frame }
        // Recognize an ack from a build before commit 0543cd3, which lacks the last field, in order to report the version mismatch.
        let padded = Array(buffer[fields]) + [UInt8](repeating: 0, count: MemoryLayout<UInt64>.size)
        if case .ack? = padded.withUnsafeBytes({ Frame.decode(kind: kind, $0) }) { throw .earlyRelease }
        throw LinkRefusal(.badFrame, "a frame of kind \(kind) could not be read")
    }
}
