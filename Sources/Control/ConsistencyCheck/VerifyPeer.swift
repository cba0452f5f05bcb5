import ClusterModel
import Digests
import EventLoop
import NodeCore
import PeerProtocol
import PeerTransport
import Replication
import TableChecksums

/// Another node that takes part in a verification. It has its own connection, authenticated with the cluster secret if
/// one is set.
@LoopActor final class VerifyPeer: VerifyParticipant {
    private static let connectTimeoutMs = 3000
    /// Returns the response timeout, which exceeds the longest time that the request can take on the peer.
    private static func responseTimeoutMs(_ request: VerifyRequest) -> Int {
        switch request {
        case .listNodes, .prepareSnapshot, .listTables, .readSchema, .pauseApplying, .snapshot, .snapshotAt,
            .endSnapshot, .findBoundary, .listRows, .definitions:
            (ChecksumSQL.chunkTimeoutSeconds + 30) * 1000
        case .storeDifferences, .beginInBackground, .storeResult, .includeHistory: connectTimeoutMs
        case .checksum(_, let range):
            ((range == .all ? ChecksumSQL.wholeTableTimeoutSeconds : ChecksumSQL.chunkTimeoutSeconds) + 30) * 1000
        }
    }

    private let context: NodeContext
    private let id: NodeID
    private let address: String
    private var channel: PeerChannel?
    private var pendingHandshake: OneShotResult<Void>?
    private var pendingReply: OneShotResult<VerifyReply>?
    private var closeReason = "the connection to it was closed"

    package init(_ context: NodeContext, _ id: NodeID, _ address: String) {
        self.context = context
        self.id = id
        self.address = address
    }

    package func connect() async throws(VerifyError) {
        guard let target = NodeAddress(address) else { throw .nodeLost("its address \(address) can't be read") }
        let greeting = OneShotResult<Void>()
        self.pendingHandshake = greeting
        do throws(Digests.RandomSourceError) {
            channel = try PeerChannel(context, id, at: target, connectMs: Self.connectTimeoutMs) { [weak self] in
                self?.handleChannelEvent($0)
            }
        } catch {
            throw .nodeLost("\(error)")
        }
        let timer = context.loop.after(milliseconds: 2 * Self.connectTimeoutMs) { [weak self] in
            self?.fail("no handshake within \(2 * Self.connectTimeoutMs) ms")
        }
        defer { context.loop.cancel(timer) }
        try await greeting.value()
    }

    package func perform(_ request: VerifyRequest) async throws(VerifyError) -> VerifyReply {
        guard let channel else { throw .nodeLost(closeReason) }
        let answer = OneShotResult<VerifyReply>()
        pendingReply = answer
        let limit = Self.responseTimeoutMs(request)
        let timer = context.loop.after(milliseconds: limit) { [weak self] in
            self?.fail("it did not answer in \(limit) ms")
        }
        defer { context.loop.cancel(timer) }
        channel.sendRequest(.verify(request))
        return try await answer.value()
    }

    private func handleChannelEvent(_ event: PeerChannel.Event) {
        switch event {
        case .ready: pendingHandshake?.resolve(.success(()))
        case .answered(.verify(let reply)): pendingReply?.resolve(.success(reply))
        case .answered(.verifyFailed(let error)): pendingReply?.resolve(.failure(error))
        case .answered: pendingReply?.resolve(.failure(.unknownRequest))
        case .snapshot: break  // Snapshots are requested only over a separate connection.
        case .ended(let why): fail(why.explanation)
        }
    }

    private func fail(_ explanation: String) {
        closeReason = explanation
        close()
    }

    package func close() {
        channel?.close()
        channel = nil
        pendingHandshake?.resolve(.failure(.nodeLost(closeReason)))
        pendingReply?.resolve(.failure(.nodeLost(closeReason)))
    }
}
