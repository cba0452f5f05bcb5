import ClusterModel
import Digests
import EventLoop
import NodeConfig
import NodeCore
import PeerProtocol
import PeerTransport
import Replication
import TableChecksums

/// Another node that takes part in a verification. It has its own connection, authenticated with the cluster secret if one is set.
@LoopActor final class VerifyPeer: VerifyParticipant {
    private static let connectMs = 3000
    /// Returns the response timeout, which exceeds the longest time that the request can take on the peer.
    private static func answerMs(_ request: VerifyRequest) -> Int {
        switch request {
        case .nodes, .prepare, .names, .shape, .hold, .snapshot, .snapshotAt, .endSnapshot, .cut, .list: (ChecksumSQL.statementSeconds + 30) * 1000
        case .keep: connectMs
        case .sum(_, let range): ((range == .all ? ChecksumSQL.wholeTableSeconds : ChecksumSQL.statementSeconds) + 30) * 1000
        }
    }

    private let context: NodeContext
    private let id: NodeID
    private let address: String
    private var channel: PeerChannel?
    private var greeting: Answer<Void>?
    private var pending: Answer<VerifyReply>?
    private var why = "the connection to it was closed"

    package init(_ context: NodeContext, _ id: NodeID, _ address: String) {
        self.context = context
        self.id = id
        self.address = address
    }

    package func connect() async throws(VerifyError) {
        guard let target = NodeAddress(address) else { throw .lost("its address \(address) can't be read") }
        let greeting = Answer<Void>()
        self.greeting = greeting
        do throws(Digests.NoRandomness) {
            channel = try PeerChannel(context, id, at: target, connectMs: Self.connectMs) { [weak self] in self?.heard($0) }
        } catch {
            throw .lost("\(error)")
        }
        let timer = context.loop.after(milliseconds: 2 * Self.connectMs) { [weak self] in self?.fail("no handshake within \(2 * Self.connectMs) ms") }
        defer { context.loop.cancel(timer) }
        try await greeting.value()
    }

    package func ask(_ request: VerifyRequest) async throws(VerifyError) -> VerifyReply {
        guard let channel else { throw .lost(why) }
        let answer = Answer<VerifyReply>()
        pending = answer
        let limit = Self.answerMs(request)
        let timer = context.loop.after(milliseconds: limit) { [weak self] in self?.fail("it did not answer in \(limit) ms") }
        defer { context.loop.cancel(timer) }
        channel.ask(.verify(request))
        return try await answer.value()
    }

    private func heard(_ event: PeerChannel.Event) {
        switch event {
        case .ready: greeting?.give(.success(()))
        case .answered(.response(let rows)): pending?.give(.success(VerifyReply(rows: rows)))
        case .answered(.requestFailed(let fields)): pending?.give(.failure(VerifyError(fields)))
        case .answered: fail("it sent an invalid response")
        case .snapshot: break  // Snapshots are requested only over a separate connection.
        case .ended(let why): fail(why.explanation)
        }
    }

    private func fail(_ explanation: String) {
        why = explanation
        close()
    }

    package func close() {
        channel?.close()
        channel = nil
        greeting?.give(.failure(.lost(why)))
        pending?.give(.failure(.lost(why)))
    }
}
