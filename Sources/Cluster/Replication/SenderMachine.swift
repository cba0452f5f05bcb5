package import ClusterModel

/// The master's state machine for the link to one slave: it authenticates the slave, admits it, then ships the log.
///
/// From protocol version 2 on, both ends exchange their profiles between the hello and the admission.
///
///     challenged ──hello──► admitting ──admitted()──► welcomed ──resume──► shipping
///
/// A slave that fetches a snapshot only sends acks, and its link stays in `welcomed`.
package struct SenderMachine: Sendable {
    package enum Action: Equatable, Sendable {
        case send(Frame)
        /// Look up or assign the node's ID, then call `admitted` or `refuse`.
        case admit(Frame.Hello)
        /// Find the last transaction common to both logs, given the last GTID of each writer of the slave's log, and
        /// resume from there.
        case resume([GTID])
        /// A client is reading on the slave: confirm that this node is still the leader, then respond.
        case readIndex(UInt64)
        /// The slave reported its progress.
        case progressed(Frame.Ack)
        /// Close the link after flushing pending output.
        case close(LinkRefusal)
        /// The peer refused the link and is closing it.
        case peerRefused(LinkRefusal)
    }

    private enum State: Equatable {
        case challenged
        case exchangingProfiles(Frame.Hello)
        case admitting(Frame.Hello)
        case welcomed
        case shipping
        case closed
    }

    private let identity: LinkIdentity
    private let challenge: Frame.Challenge
    private let timeoutMs: Int
    private var state = State.challenged
    private var lastHeardMs: Int
    private var profile: NodeProfile
    /// The newest protocol version that the slave supports, known once its hello has arrived.
    package private(set) var slaveVersion = ProtocolVersion.oldestSupported
    package private(set) var slaveProfile: NodeProfile?

    /// `nonce` must be 32 random bytes that are used only for this link.
    package init(
        _ identity: LinkIdentity,
        master: NodeID,
        epoch: Epoch,
        nonce: [UInt8],
        timeoutMs: Int,
        nowMs: Int,
        profile: NodeProfile = NodeProfile()
    ) {
        self.profile = profile
        self.identity = identity
        self.timeoutMs = timeoutMs
        challenge = identity.makeChallenge(master, epoch, random: nonce)
        lastHeardMs = nowMs
    }

    /// The actions that start the handshake.
    package var initialActions: [Action] { [.send(.challenge(challenge))] }

    package mutating func received(_ frame: Frame, nowMs: Int) -> [Action] {
        lastHeardMs = nowMs
        switch (state, frame) {
        case (.closed, _): return []
        case (_, .refused(let refusal)):
            state = .closed
            return [.peerRefused(refusal)]
        case (.challenged, .hello(let hello)): return receiveHello(hello)
        case (.exchangingProfiles(let hello), .profile(let theirs)):
            slaveProfile = theirs
            if let refusal = profile.refusal(of: theirs) { return refuse(refusal) }
            state = .admitting(hello)
            return [.admit(hello)]
        case (.admitting, .profile(let theirs)), (.welcomed, .profile(let theirs)), (.shipping, .profile(let theirs)):
            slaveProfile = theirs
            return profile.refusal(of: theirs).map { refuse($0) } ?? []
        case (.welcomed, .resume(let ends)):
            state = .shipping
            return [.resume(ends)]
        case (.shipping, .readIndex(let number)): return [.readIndex(number)]
        case (.shipping, .ack(let ack)), (.welcomed, .ack(let ack)): return [.progressed(ack)]
        case (_, .challenge), (_, .hello), (_, .profile), (_, .welcome), (_, .resume), (_, .resumeAt), (_, .members),
            (_, .events), (_, .moreEvents), (_, .packedEvents), (_, .gone), (_, .heartbeat), (_, .ack), (_, .committed),
            (_, .readIndex), (_, .readAnswer), (_, .message), (_, .features), (_, .snapshotWanted),
            (_, .snapshotQueued), (_, .snapshotData), (_, .snapshotDone):
            return refuse(LinkRefusal(.badFrame, "protocol error: received an unexpected frame"))
        }
    }

    private mutating func receiveHello(_ hello: Frame.Hello) -> [Action] {
        guard hello.clusterName == identity.clusterName else {
            return refuse(
                LinkRefusal(
                    .otherCluster,
                    """
                    this node belongs to cluster \"\(identity.clusterName)\", not to \"\(hello.clusterName)\"; check \
                    cluster.name
                    """
                )
            )
        }
        guard hello.proof.isEmpty == (identity.computeProof == nil) else {
            let explanation =
                hello.proof.isEmpty
                ? "this cluster has a secret and the joining node has none; set cluster.secretFile on the joining node"
                : """
                the joining node has a cluster secret and this one has none; set cluster.secretFile to the same secret \
                on both
                """
            return refuse(LinkRefusal(.secretMissing, explanation))
        }
        guard identity.constantTimeEquals(identity.slaveProof(challenge, hello), hello.proof) else {
            return refuse(LinkRefusal(.badProof, "the joining node's cluster secret does not match this cluster's"))
        }
        guard hello.supportedVersions.oldest <= .newestSupported else {
            let needed: ProtocolVersion = hello.supportedVersions.oldest
            let explanation =
                "the joining node needs protocol version \(needed.number) or later, and the master speaks up to "
            return refuse(
                LinkRefusal(
                    .incompatible,
                    explanation + "\(ProtocolVersion.newestSupported.number); upgrade one release at a time"
                )
            )
        }
        slaveVersion = hello.supportedVersions.newest
        guard slaveVersion >= .oldestSupported else { return refuse(.earlyRelease) }
        state = .exchangingProfiles(hello)
        return [.send(.profile(profile))]
    }

    /// Updates the master's profile. If it changed, sends it to an admitted slave.
    package mutating func profileChanged(to new: NodeProfile) -> [Action] {
        guard new != profile, state == .welcomed || state == .shipping, let slaveProfile else { return [] }
        profile = new
        return new.refusal(of: slaveProfile).map { refuse($0) } ?? [.send(.profile(new))]
    }

    /// The slave's ID has been stored durably.
    package mutating func admitted(_ id: NodeID) -> [Action] {
        guard case .admitting(let hello) = state else { return [] }
        state = .welcomed
        return [.send(.welcome(Frame.Welcome(id: id, proof: identity.masterProof(challenge, hello, id: id))))]
    }

    package mutating func refuse(_ refusal: LinkRefusal) -> [Action] {
        state = .closed
        return [.send(.refused(refusal)), .close(refusal)]
    }

    /// Call this periodically. Closes the link if the slave has been silent for longer than the timeout.
    package mutating func checkTimeout(nowMs: Int) -> [Action] {
        guard state != .closed, nowMs - lastHeardMs > timeoutMs else { return [] }
        state = .closed
        return [.close(LinkRefusal(.silent, "nothing was received for \(nowMs - lastHeardMs) ms"))]
    }

    package var slaveHasNoReaders: Bool { slaveProfile?.hasNoReaders ?? false }

    package func msSinceLastFrame(nowMs: Int) -> Int { nowMs - lastHeardMs }
}
