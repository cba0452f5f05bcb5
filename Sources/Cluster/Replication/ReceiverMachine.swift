package import BinlogFormat
package import ClusterModel

/// The slave's state machine for its link to the master: it authenticates, joins, then receives events and reports its
/// progress.
///
///     connected ──challenge──► greeted ──welcome──► joined ──resume──► resuming ──resumeAt──► truncatingJournal
///                                                     │ useForHeartbeatsOnly()                     │ logsMatched()
///                                                     ▼                                            ▼
///                                               heartbeatsOnly                                 receiving
package struct ReceiverMachine: Sendable {
    package enum Action: Equatable, Sendable {
        case send(Frame)
        /// The master admitted this node: store the ID, then call `resume`.
        case joined(id: NodeID, master: NodeID, epoch: Epoch)
        /// The two logs agree up to this position: truncate the journal there, then call `logsMatched`.
        case resumeAt(Position)
        case storeMemberList(String)
        /// The events that follow are in this format.
        case format(FormatDescription)
        /// Append these bytes to the journal. `through` is the last transaction that they complete, and `wholeBytes` is
        /// the number of bytes up to its end. All completed transactions are from one writer.
        case append([UInt8], through: GTID?, wholeBytes: Int)
        /// The current transaction is incomplete in the master's binlog: discard the part already written.
        case dropOpenGroup
        case heartbeatReceived(Frame.Heartbeat)
        case readAnswer(UInt64, Position, refusal: String)
        /// The journal may be applied up to this commit position.
        case committed(CommitLimit)
        /// The master cannot send the next transactions. The value is the master's error message.
        case binlogMissing(String)
        case close(LinkRefusal)
    }

    private enum State: Equatable {
        case connected
        case greeted(Frame.Challenge, Frame.Hello)
        case joined
        case resuming
        case truncatingJournal
        case receiving
        /// The slave is fetching a snapshot over another connection. This link carries only heartbeats and acks.
        case heartbeatsOnly
        case closed
    }

    private let identity: LinkIdentity
    private let timeoutMs: Int
    private var hello: Frame.Hello
    private let memberUUIDs: [NodeID: String]
    private var state = State.connected
    private var lastHeardMs: Int
    private var eventParser: EventStreamParser
    private var profile: NodeProfile
    package private(set) var masterProfile: NodeProfile?

    /// `hello` identifies the slave; its proof is computed here, and its nonce must be 32 random bytes that are used
    /// only for this link. `members` has the data directory UUIDs of the members that the slave knows.
    package init(
        _ identity: LinkIdentity,
        hello: Frame.Hello,
        members: [NodeID: String] = [:],
        checksum: @escaping Checksum,
        timeoutMs: Int,
        nowMs: Int,
        profile: NodeProfile = NodeProfile()
    ) {
        self.profile = profile
        self.memberUUIDs = members
        self.identity = identity
        self.hello = hello
        eventParser = EventStreamParser(checksum)
        self.timeoutMs = timeoutMs
        lastHeardMs = nowMs
    }

    package var isReceiving: Bool { state == .receiving }

    package mutating func received(_ frame: Frame, nowMs: Int) -> [Action] {
        lastHeardMs = nowMs
        switch (state, frame) {
        case (.closed, _): return []
        case (_, .refused(let refusal)):
            state = .closed
            return [.close(refusal)]
        case (.connected, .challenge(let challenge)): return receiveChallenge(challenge)
        case (.greeted(let challenge, let hello), .welcome(let welcome)):
            return receiveWelcome(welcome, challenge, hello)
        case (.greeted, .profile(let theirs)) where masterProfile == nil:
            masterProfile = theirs
            return [.send(.profile(profile))]
        case (.joined, .profile(let theirs)), (.resuming, .profile(let theirs)), (.receiving, .profile(let theirs)),
            (.heartbeatsOnly, .profile(let theirs)):
            masterProfile = theirs
            return []
        case (.receiving, .events(let bytes)): return received(bytes, isMore: false)
        case (.receiving, .moreEvents(let bytes)): return received(bytes, isMore: true)
        case (.resuming, .gone(let explanation)), (.receiving, .gone(let explanation)):
            return [.binlogMissing(explanation)]
        case (.resuming, .resumeAt(let position)):
            state = .truncatingJournal
            eventParser.begin(after: position)
            return [.resumeAt(position)]
        case (.receiving, .members(let text)): return [.storeMemberList(text)]
        // Ignore the heartbeat's commit position until the slave's log is known to be a prefix of the master's.
        case (.joined, .heartbeat(let heartbeat)), (.resuming, .heartbeat(let heartbeat)),
            (.heartbeatsOnly, .heartbeat(let heartbeat)):
            return [.heartbeatReceived(heartbeat)]
        case (.receiving, .heartbeat(let heartbeat)):
            return [.committed(heartbeat.commitLimit), .heartbeatReceived(heartbeat)]
        case (.receiving, .readAnswer(let number, let position, let refusal)):
            return [.readAnswer(number, position, refusal: refusal)]
        case (.receiving, .committed(let commitment)): return [.committed(commitment)]
        case (_, .challenge), (_, .hello), (_, .profile), (_, .welcome), (_, .resume), (_, .resumeAt), (_, .members),
            (_, .events), (_, .moreEvents), (_, .packedEvents), (_, .gone), (_, .heartbeat), (_, .ack), (_, .committed),
            (_, .readIndex), (_, .readAnswer), (_, .message), (_, .features), (_, .snapshotWanted),
            (_, .snapshotQueued), (_, .snapshotData), (_, .snapshotDone):
            return refuse(LinkRefusal(.badFrame, "protocol error: received an unexpected frame"))
        }
    }

    private mutating func receiveChallenge(_ challenge: Frame.Challenge) -> [Action] {
        guard challenge.clusterName == identity.clusterName else {
            return refuse(
                LinkRefusal(
                    .otherCluster,
                    """
                    the master belongs to cluster \"\(challenge.clusterName)\", not to \"\(identity.clusterName)\"; \
                    check cluster.name
                    """
                )
            )
        }
        guard challenge.requiresSecret == (identity.computeProof != nil) else {
            let explanation =
                challenge.requiresSecret
                ? "the master's cluster has a secret and this node has none; set cluster.secretFile on this node"
                : """
                this node has a cluster secret and the master has none; set cluster.secretFile to the same secret on \
                both
                """
            return refuse(LinkRefusal(.secretMissing, explanation))
        }
        if identity.isOfEarlyRelease(challenge) { return refuse(.earlyRelease) }
        if let explanation = identityMismatch(of: challenge) { return refuse(LinkRefusal(.idTaken, explanation)) }
        hello.proof = identity.slaveProof(challenge, hello)
        state = .greeted(challenge, hello)
        return [.send(.hello(hello))]
    }

    /// Returns a message if the peer's ID and UUID contradict the member list, or nil if they do not.
    private func identityMismatch(of challenge: Frame.Challenge) -> String? {
        guard let uuid = challenge.uuid else { return nil }
        if let known = memberUUIDs[challenge.master], known != uuid {
            return """
                another data directory claims to be node \(challenge.master): its uuid is \(uuid), not \(known). A new \
                cluster was bootstrapped at that address, or another node was given that id; this node stays with its \
                own cluster
                """
        }
        if let other = memberUUIDs.first(where: { $0.value == uuid && $0.key != challenge.master })?.key {
            return
                """
                the peer claims to be node \(challenge.master), but the member list assigns its data directory to node \
                \(other)
                """
        }
        return nil
    }

    private mutating func receiveWelcome(_ welcome: Frame.Welcome, _ challenge: Frame.Challenge, _ hello: Frame.Hello)
        -> [Action]
    {
        guard identity.constantTimeEquals(identity.masterProof(challenge, hello, id: welcome.id), welcome.proof) else {
            return refuse(LinkRefusal(.badProof, "the master does not hold this cluster's secret"))
        }
        guard let masterProfile, masterProfile.version >= .oldestSupported else { return refuse(.earlyRelease) }
        guard welcome.id != challenge.master, memberUUIDs[welcome.id].map({ $0 == hello.uuid }) ?? true else {
            return refuse(
                LinkRefusal(
                    .idTaken,
                    """
                    the master, node \(challenge.master), gave this node the id \(welcome.id), which is another \
                    node's: its list of members is wrong; stop all nodes and see "The list of members is wrong" in \
                    Docs/Troubleshooting.md
                    """
                )
            )
        }
        state = .joined
        return [.joined(id: welcome.id, master: challenge.master, epoch: challenge.epoch)]
    }

    /// Requests the next transactions. `ends` is the last transaction of each writer in the journal, oldest first.
    package mutating func resume(_ ends: [GTID]) -> [Action] {
        guard state == .joined else { return [] }
        state = .resuming
        return [.send(.resume(Array(ends.suffix(Frame.resumeWritersMax))))]
    }

    /// The journal now ends at the common position, so events may be accepted. Pass in no frame between `resumeAt` and
    /// this call.
    package mutating func logsMatched() {
        if state == .truncatingJournal { state = .receiving }
    }

    package var isTruncatingJournal: Bool { state == .truncatingJournal }

    /// Uses the link only for heartbeats and acks, without requesting events.
    package mutating func useForHeartbeatsOnly() {
        if state == .joined { state = .heartbeatsOnly }
    }

    /// Updates this node's profile. If it changed, sends it to the master.
    package mutating func profileChanged(to new: NodeProfile) -> [Action] {
        guard new != profile, masterProfile != nil, state != .closed else { return [] }
        profile = new
        return [.send(.profile(new))]
    }

    /// Requests the read index: the position that a read must observe.
    package func requestReadIndex(_ number: UInt64) -> [Action] { isReceiving ? [.send(.readIndex(number))] : [] }

    /// Sends an ack with this node's progress, if the link's state allows it.
    package func reportProgress(_ ack: Frame.Ack) -> [Action] {
        switch state {
        case .receiving, .heartbeatsOnly: [.send(.ack(ack))]
        case .connected, .greeted, .joined, .resuming, .truncatingJournal, .closed: []
        }
    }

    private mutating func received(_ bytes: [UInt8], isMore: Bool) -> [Action] {
        var actions: [Action] = []
        do throws(LinkRefusal) { try eventParser.consume(bytes, isMore: isMore, &actions) } catch {
            return actions + refuse(error)
        }
        return actions
    }

    package mutating func refuse(_ refusal: LinkRefusal) -> [Action] {
        state = .closed
        return [.send(.refused(refusal)), .close(refusal)]
    }

    /// Call this for any data from the master, which shows that it is alive.
    package mutating func resetIdleTimeout(nowMs: Int) { lastHeardMs = nowMs }

    /// Call this periodically. Closes the link if the master has been silent for longer than the timeout.
    package mutating func checkTimeout(nowMs: Int) -> [Action] {
        guard state != .closed, nowMs - lastHeardMs > timeoutMs else { return [] }
        state = .closed
        return [.close(LinkRefusal(.silent, "nothing was received for \(nowMs - lastHeardMs) ms"))]
    }
}
