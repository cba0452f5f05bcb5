package import ClusterModel

/// The server side of a peer RPC connection, which starts with the line `.peer 1`. Authenticates, then serves one
/// request at a time.
///
///     challenged ──hello──► ready ──message──► answering ──sendResponse()──► ready …
///                             └─snapshotWanted──► sendingSnapshot ──finishSnapshot()──► ready
package struct RPCServerMachine: Sendable {
    package enum Action: Equatable, Sendable {
        case send(Frame)
        /// Execute the request in this message, then call `sendResponse`.
        case executeRequest([UInt8])
        /// Send a snapshot of the database, then call `finishSnapshot` or `refuse`.
        case sendSnapshot(SnapshotKind)
        /// Close the connection after flushing pending output.
        case close(LinkRefusal)
    }

    private enum State: Equatable {
        case challenged
        case ready
        case answering
        case sendingSnapshot
        case closed
    }

    private let identity: LinkIdentity
    private let challenge: Frame.Challenge
    private let ownID: NodeID
    private var state = State.challenged
    /// The client's identity, once it is authenticated.
    package private(set) var clientHello: Frame.Hello?
    private var lastHeardMs: Int
    private let idleMsMax: Int

    /// `nonce` must be 32 random bytes that are used only for this connection. A client that is idle for `idleMsMax` is
    /// disconnected.
    package init(_ identity: LinkIdentity, own: NodeID, epoch: Epoch, nonce: [UInt8], idleMsMax: Int, nowMs: Int) {
        self.identity = identity.forPeerRPC
        self.ownID = own
        self.idleMsMax = idleMsMax
        challenge = identity.makeChallenge(own, epoch, random: nonce)
        lastHeardMs = nowMs
    }

    package var initialActions: [Action] { [.send(.challenge(challenge))] }

    package mutating func received(_ frame: Frame, nowMs: Int) -> [Action] {
        lastHeardMs = nowMs
        switch (state, frame) {
        case (.closed, _): return []
        case (.challenged, .hello(let hello)):
            guard hello.clusterName == identity.clusterName, hello.proof.isEmpty == (identity.computeProof == nil),
                identity.constantTimeEquals(identity.slaveProof(challenge, hello), hello.proof)
            else {
                return refuse(
                    LinkRefusal(.badProof, "the client node belongs to another cluster or lacks this cluster's secret")
                )
            }
            guard hello.supportedVersions.newest >= .oldestSupported else { return refuse(.earlyRelease) }
            state = .ready
            clientHello = hello
            let welcome: Frame.Welcome = Frame.Welcome(
                id: ownID,
                proof: identity.masterProof(challenge, hello, id: ownID)
            )
            return [.send(.features(Feature.all)), .send(.welcome(welcome))]
        // A node also looks for a silent member at its configured master address. The client is not authenticated, so
        // its text is not used.
        case (.challenged, .refused(let refusal)) where refusal.reason == .idTaken:
            state = .closed
            return [.close(LinkRefusal(.idTaken, "it was looking for another node at this address"))]
        case (.ready, .refused(let refusal)):
            state = .closed
            return [.close(refusal)]
        case (.ready, .message(let request)):
            state = .answering
            return [.executeRequest(request)]
        case (.ready, .snapshotWanted(let kind)):
            state = .sendingSnapshot
            return [.sendSnapshot(kind)]
        case (_, .challenge), (_, .hello), (_, .profile), (_, .welcome), (_, .refused), (_, .resume), (_, .resumeAt),
            (_, .members), (_, .events), (_, .moreEvents), (_, .packedEvents), (_, .gone), (_, .heartbeat),
            (_, .ack),
            (_, .committed), (_, .readIndex), (_, .readAnswer), (_, .snapshotWanted), (_, .snapshotQueued),
            (_, .snapshotData), (_, .snapshotDone), (_, .message), (_, .features):
            return refuse(LinkRefusal(.badFrame, "protocol error: received an unexpected frame"))
        }
    }

    package mutating func sendResponse(_ message: [UInt8], nowMs: Int) -> [Action] {
        guard state == .answering else { return [] }
        lastHeardMs = nowMs
        state = .ready
        return [.send(.message(message))]
    }

    /// Call this once the whole snapshot was sent.
    package mutating func finishSnapshot(_ done: Frame.SnapshotDone, nowMs: Int) -> [Action] {
        guard state == .sendingSnapshot else { return [] }
        lastHeardMs = nowMs
        state = .ready
        return [.send(.snapshotDone(done))]
    }

    package mutating func refuse(_ refusal: LinkRefusal) -> [Action] {
        state = .closed
        return [.send(.refused(refusal)), .close(refusal)]
    }

    /// Call this periodically.
    package mutating func checkIdleTimeout(nowMs: Int) -> [Action] {
        guard state == .challenged || state == .ready, nowMs - lastHeardMs > idleMsMax else { return [] }
        return refuse(LinkRefusal(.silent, "no request was received for \(nowMs - lastHeardMs) ms"))
    }
}

/// The client side of a peer RPC connection.
///
///     connected ──challenge──► greeted ──welcome──► ready ──sendRequest()──► awaitingResponse ──message──► ready …
///                                                     └─requestSnapshot()──► receivingSnapshot ──snapshotDone──► ready
package struct RPCClientMachine: Sendable {
    package enum Action: Equatable, Sendable {
        case send(Frame)
        /// The server is authenticated as the expected node, so `sendRequest` may be called.
        case ready
        /// The message that answers the last request.
        case responseReceived([UInt8])
        case snapshot(SnapshotStep)
        case close(LinkRefusal)
    }

    /// The progress of a requested snapshot.
    package enum SnapshotStep: Equatable, Sendable {
        /// This many requests are queued ahead. Also sent as a keepalive.
        case queued(ahead: Int)
        case piece([UInt8])
        /// The stream is complete, and has the expected length.
        case done(Frame.SnapshotDone)
    }

    private enum State: Equatable {
        case connected
        case greeted(Frame.Challenge, Frame.Hello)
        case ready
        case awaitingResponse
        /// `bytes` is the amount of the snapshot received so far.
        case receivingSnapshot(bytes: UInt64)
        case closed
    }

    private let identity: LinkIdentity
    private let expectedServerID: NodeID
    private let expectedServerUUID: String?
    private var hello: Frame.Hello
    private var state = State.connected
    /// A server before release 0.4.0 announces none.
    private var serverFeatures: [Feature] = []

    /// `wanted` and `uuid` are the expected server's ID and, if known, its data directory UUID. `hello` identifies the
    /// client; its nonce must be 32 random bytes that are used only for this connection.
    package init(_ identity: LinkIdentity, wanted: NodeID, uuid: String? = nil, hello: Frame.Hello) {
        expectedServerUUID = uuid
        self.identity = identity.forPeerRPC
        self.expectedServerID = wanted
        self.hello = hello
    }

    package mutating func received(_ frame: Frame) -> [Action] {
        switch (state, frame) {
        case (.closed, _): return []
        case (_, .refused(let refusal)):
            state = .closed
            return [.close(refusal)]
        case (.connected, .challenge(let challenge)):
            guard challenge.clusterName == identity.clusterName,
                challenge.requiresSecret == (identity.computeProof != nil)
            else {
                return refuse(
                    LinkRefusal(
                        .otherCluster,
                        "the peer belongs to another cluster, or only one of the two nodes has a cluster secret"
                    )
                )
            }
            if identity.isOfEarlyRelease(challenge) { return refuse(.earlyRelease) }
            guard challenge.master == expectedServerID else {
                return refuse(
                    LinkRefusal(
                        .idTaken,
                        "expected node \(expectedServerID) at that address, but found node \(challenge.master)"
                    )
                )
            }
            // A different data directory under the expected ID is not that node, so accept no vote, snapshot or
            // checksum from it.
            hello.proof = identity.slaveProof(challenge, hello)
            if let expectedServerUUID, let uuid = challenge.uuid, uuid != expectedServerUUID {
                // Send the authenticated hello anyway: the peer may be about to bootstrap a second cluster, and must
                // learn that one exists.
                let refusal = LinkRefusal(
                    .idTaken,
                    """
                    another data directory claims to be node \(expectedServerID): its uuid is \(uuid), not \
                    \(expectedServerUUID)
                    """
                )
                // A node that looks for its own identity at a former address has no such news.
                return (expectedServerUUID == identity.uuid ? [] : [.send(.hello(hello))]) + refuse(refusal)
            }
            state = .greeted(challenge, hello)
            return [.send(.hello(hello))]
        case (.greeted, .features(let features)):
            serverFeatures = features
            return []
        case (.greeted(let challenge, let hello), .welcome(let welcome)):
            guard welcome.id == expectedServerID,
                identity.constantTimeEquals(identity.masterProof(challenge, hello, id: welcome.id), welcome.proof)
            else {
                return refuse(LinkRefusal(.badProof, "the peer does not hold this cluster's secret"))
            }
            guard serverFeatures.contains(.controlMessages) else { return refuse(.earlyRelease) }
            state = .ready
            return [.ready]
        case (.awaitingResponse, .message(let response)):
            state = .ready
            return [.responseReceived(response)]
        case (.receivingSnapshot, .snapshotQueued(let ahead)): return [.snapshot(.queued(ahead: Int(ahead)))]
        case (.receivingSnapshot(let bytes), .snapshotData(let piece)):
            state = .receivingSnapshot(bytes: bytes + UInt64(piece.count))
            return [.snapshot(.piece(piece))]
        case (.receivingSnapshot(let bytes), .snapshotDone(let done)):
            guard done.bytes == bytes else {
                return refuse(LinkRefusal(.badStream, "received \(bytes) snapshot bytes, expected \(done.bytes)"))
            }
            state = .ready
            return [.snapshot(.done(done))]
        case (_, .challenge), (_, .hello), (_, .profile), (_, .welcome), (_, .resume), (_, .resumeAt), (_, .members),
            (_, .events), (_, .moreEvents), (_, .packedEvents), (_, .gone),
            (_, .heartbeat), (_, .ack),
            (_, .committed), (_, .readIndex), (_, .readAnswer), (_, .snapshotWanted), (_, .snapshotQueued),
            (_, .snapshotData), (_, .snapshotDone), (_, .message), (_, .features):
            return refuse(LinkRefusal(.badFrame, "protocol error: received an unexpected frame"))
        }
    }

    /// The previous request must have received its response.
    package mutating func sendRequest(_ message: [UInt8]) -> [Action] {
        precondition(state != .awaitingResponse, "one request at a time")
        guard state == .ready else { return [] }
        state = .awaitingResponse
        return [.send(.message(message))]
    }

    /// Requests a snapshot of the peer's database.
    package mutating func requestSnapshot(_ kind: SnapshotKind) -> [Action] {
        guard state == .ready else { return [] }
        state = .receivingSnapshot(bytes: 0)
        return [.send(.snapshotWanted(kind))]
    }

    package mutating func refuse(_ refusal: LinkRefusal) -> [Action] {
        state = .closed
        return [.send(.refused(refusal)), .close(refusal)]
    }
}
