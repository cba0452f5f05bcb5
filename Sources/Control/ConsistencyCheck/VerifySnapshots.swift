import ClusterModel
import EventLoop
import NodeConfig
import NodeCore
import TableChecksums

/// The nodes that take part in a verification. Keeps a consistent snapshot (an InnoDB read view) open on each of them at the same GTID.
@LoopActor final class VerifySnapshots {
    private static let triesMax = 10

    private let context: NodeContext
    private unowned let verifier: Verifier
    private var participants: [NodeID: any VerifyParticipant] = [:]
    package private(set) var master: NodeID
    /// The slaves that still take part in the verification.
    package private(set) var others: [NodeID] = []
    /// The nodes that never took part or dropped out, each with the reason.
    package var lost: [NodeID: String] = [:]
    package private(set) var position = Position.start
    private var takenMs = 0
    private var isClosed = false
    private var rest: Answer<Void>?

    package init(_ context: NodeContext, _ verifier: Verifier) {
        self.context = context
        self.verifier = verifier
        master = context.id
    }

    /// Whether the snapshot is too old and must be renewed. An open snapshot makes the database retain old versions of all changed rows.
    var isOld: Bool { EventLoop.nowMs() - takenMs > context.settings.verify.snapshotMs }

    // MARK: Participants

    /// Connects to every node of the cluster. Throws if the master cannot be reached.
    package func connect() async throws(VerifyError) {
        guard let first = verifier.host.nodes().first(where: { $0.role == .master }) else { throw .failed("this node does not know its master yet") }
        master = first.id
        let nodes: [(id: NodeID, address: String)]
        do throws(VerifyError) {
            try await join(master, first.address)
            // Get the list from the master, because a slave may not know of a node that has just joined.
            nodes = try await ask(master, .nodes).nodes
        } catch {
            throw .failed("the master, node \(master) at \(first.address): \(error.explanation)")
        }
        for (id, address) in nodes where id != master {
            do throws(VerifyError) {
                try await join(id, address)
                others.append(id)
            } catch {
                lost[id] = error.explanation
            }
        }
    }

    private func join(_ id: NodeID, _ address: String) async throws(VerifyError) {
        guard !isClosed else { throw .lost("the verification was cancelled") }
        if id == context.id {
            guard let worker = verifier.lease() else { throw .busy }
            participants[id] = worker
            return
        }
        let peer = VerifyPeer(context, id, address)
        participants[id] = peer
        do throws(VerifyError) {
            try await peer.connect()
        } catch {
            participants[id] = nil
            throw error
        }
    }

    package func lose(_ id: NodeID, _ why: String) {
        guard id != master, let participant = participants.removeValue(forKey: id) else { return }
        others.removeAll { $0 == id }
        lost[id] = why
        end(participant)
    }

    private func end(_ participant: any VerifyParticipant) {
        if let worker = participant as? VerifyWorker { verifier.release(worker) } else { participant.close() }
    }

    package func close() {
        isClosed = true
        let all = participants
        participants = [:]
        for participant in all.values { end(participant) }
        rest?.give(.success(()))
    }

    // MARK: Requests

    package func ask(_ id: NodeID, _ request: VerifyRequest) async throws(VerifyError) -> VerifyReply {
        guard let participant = participants[id] else { throw .lost("it is no longer connected") }
        return try await participant.ask(request)
    }

    /// Sends the request to all of the nodes concurrently.
    func askAll(_ nodes: [NodeID], _ request: VerifyRequest) async -> [NodeID: Result<VerifyReply, VerifyError>] {
        let tasks = nodes.map { id in
            (
                id,
                Task { () async -> Result<VerifyReply, VerifyError> in
                    do throws(VerifyError) { return .success(try await self.ask(id, request)) } catch { return .failure(error) }
                }
            )
        }
        var results: [NodeID: Result<VerifyReply, VerifyError>] = [:]
        for (id, task) in tasks { results[id] = await task.value }
        return results
    }

    package func pause(milliseconds: Int) async {
        guard milliseconds > 0, !isClosed else { return }
        let rest = Answer<Void>()
        self.rest = rest
        context.loop.after(milliseconds: milliseconds) { rest.give(.success(())) }
        try? await rest.value()
    }

    // MARK: Snapshots

    /// Opens a snapshot at the same log position on every node. First the slaves pause, and the master opens its snapshot at or after
    /// their positions. Then each slave applies up to exactly the master's position, opens its snapshot and resumes.
    package func take() async throws(VerifyError) {
        _ = await askAll([master] + others, .endSnapshot)
        // Let the master rotate a large binlog file before any slave pauses, because finding a position in a large file is slow.
        _ = try await ask(master, .prepare)
        var waiting = others
        for _ in 0..<Self.triesMax {
            var furthest: UInt64 = 0
            for (id, result) in await askAll(waiting, .hold) {
                switch result {
                case .success(let reply): furthest = max(furthest, reply.first.flatMap { UInt64($0) } ?? 0)
                case .failure(let problem): lose(id, problem.explanation)
                }
            }
            let reply = try await ask(master, .snapshot(atLeast: furthest))
            guard let told = reply.first, let found = Position(list: told == "-" ? "" : told) else { throw .failed("the master sent no position") }
            waiting = []
            for (id, result) in await askAll(others, .snapshotAt(found.sequence)) {
                switch result {
                case .success: break
                case .failure(.passed): waiting.append(id)
                case .failure(let problem): lose(id, problem.explanation)
                }
            }
            position = found
            takenMs = EventLoop.nowMs()
            if waiting.isEmpty { return }
            // A slave missed the position. Retry with all slaves, even those that succeeded, because all need the same position.
            waiting = others
        }
        for id in waiting { lose(id, VerifyError.passed.explanation) }
    }
}
