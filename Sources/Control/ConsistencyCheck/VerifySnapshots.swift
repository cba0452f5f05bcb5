import ClusterModel
import EventLoop
import NodeConfig
import NodeCore
import TableChecksums

/// The nodes that take part in a verification. Keeps a consistent snapshot (an InnoDB read view) open on each of them
/// at the same GTID.
@LoopActor final class VerifySnapshots {
    private static let snapshotAttemptsMax = 10
    private static let backgroundLifetimeMsMax: Int = 60_000

    private let context: NodeContext
    private unowned let verifier: Verifier
    private var participants: [NodeID: any VerifyParticipant] = [:]
    package private(set) var masterID: NodeID
    /// The slaves that still take part in the verification.
    package private(set) var slaveIDs: [NodeID] = []
    /// The nodes that never took part or dropped out, each with the reason.
    package var dropReasonByNode: [NodeID: String] = [:]
    package private(set) var position = Position.start
    private var snapshotOpenedAtMs = 0
    private var isClosed = false
    private let isBackground: Bool
    private var pendingSleep: OneShotResult<Void>?

    package init(_ context: NodeContext, _ verifier: Verifier, isBackground: Bool) {
        self.isBackground = isBackground
        self.context = context
        self.verifier = verifier
        masterID = context.id
    }

    /// Whether the snapshot is too old and must be renewed. An open snapshot makes the database retain old versions of
    /// all changed rows.
    var isSnapshotExpired: Bool {
        EventLoop.nowMs() - snapshotOpenedAtMs
            > min(context.settings.verify.readViewLifetimeMs, isBackground ? Self.backgroundLifetimeMsMax : .max)
    }

    // MARK: Participants

    /// Connects to every node of the cluster. Throws if the master cannot be reached.
    package func connect() async throws(VerifyError) {
        guard let first = verifier.delegate.nodes().first(where: { $0.role == .master }) else {
            throw .failed("this node does not know its master yet")
        }
        masterID = first.id
        let nodes: [(id: NodeID, address: String)]
        do throws(VerifyError) {
            try await addParticipant(masterID, first.address)
            // Get the list from the master, because a slave may not know of a node that has just joined.
            nodes = try await sendRequest(masterID, .listNodes).nodes
        } catch {
            throw .failed("the master, node \(masterID) at \(first.address): \(error.explanation)")
        }
        let idle: [NodeStatus] = isBackground ? verifier.delegate.nodes().filter { !$0.state.isWorking } : []
        for (id, address) in nodes where id != masterID {
            if let node = idle.first(where: { $0.id == id }) {
                dropReasonByNode[id] = "it is \(node.state)"
                continue
            }
            do throws(VerifyError) {
                try await addParticipant(id, address)
                slaveIDs.append(id)
            } catch {
                dropReasonByNode[id] = error.explanation
            }
        }
    }

    private func addParticipant(_ id: NodeID, _ address: String) async throws(VerifyError) {
        guard !isClosed else { throw .nodeLost("the verification was cancelled") }
        if id == context.id {
            guard let worker = verifier.acquireWorker(isBackground: isBackground) else { throw .busy }
            participants[id] = worker
            return
        }
        let peer = VerifyPeer(context, id, address)
        participants[id] = peer
        do throws(VerifyError) {
            try await peer.connect()
            if isBackground { try await beginInBackground(on: peer) }
        } catch {
            peer.close()
            participants[id] = nil
            throw error
        }
    }

    private func beginInBackground(on peer: VerifyPeer) async throws(VerifyError) {
        do throws(VerifyError) { _ = try await peer.perform(.beginInBackground) } catch {
            if case .failed = error { throw .failed("its release takes no part in scheduled verifications") }
            throw error
        }
    }

    package func dropParticipant(_ id: NodeID, _ why: String) {
        guard id != masterID, let participant = participants.removeValue(forKey: id) else { return }
        slaveIDs.removeAll { $0 == id }
        dropReasonByNode[id] = why
        closeParticipant(participant)
    }

    private func closeParticipant(_ participant: any VerifyParticipant) {
        if let worker = participant as? VerifyWorker { verifier.release(worker) } else { participant.close() }
    }

    package func close() {
        isClosed = true
        let all = participants
        participants = [:]
        for participant in all.values { closeParticipant(participant) }
        pendingSleep?.resolve(.success(()))
    }

    // MARK: Requests

    package func sendRequest(_ id: NodeID, _ request: VerifyRequest) async throws(VerifyError) -> VerifyReply {
        guard let participant = participants[id] else { throw .nodeLost("it is no longer connected") }
        return try await participant.perform(request)
    }

    /// Returns nil if the master's release does not know the request.
    func askMaster(_ request: DefinitionRequest) async throws(VerifyError) -> DefinitionReply? {
        do throws(VerifyError) {
            return try await sendRequest(masterID, .definitions(request)).definitionReply()
        } catch {
            guard error == .unknownRequest else { throw error }
            return nil
        }
    }

    /// Returns nil if one of the two nodes has dropped out.
    func definitionComparison(with id: NodeID) -> DefinitionComparison? {
        guard let master = participants[masterID], let slave = participants[id] else { return nil }
        return DefinitionComparison(master: master, slave: slave)
    }

    /// Sends the request to all of the nodes concurrently.
    func sendToAll(_ nodes: [NodeID], _ request: VerifyRequest) async -> [NodeID: Result<VerifyReply, VerifyError>] {
        let tasks = nodes.map { id in
            (
                id,
                Task { () async -> Result<VerifyReply, VerifyError> in
                    do throws(VerifyError) { return .success(try await self.sendRequest(id, request)) } catch {
                        return .failure(error)
                    }
                }
            )
        }
        var results: [NodeID: Result<VerifyReply, VerifyError>] = [:]
        for (id, task) in tasks { results[id] = await task.value }
        return results
    }

    package func sleep(milliseconds: Int) async {
        guard milliseconds > 0, !isClosed else { return }
        let rest = OneShotResult<Void>()
        self.pendingSleep = rest
        context.loop.after(milliseconds: milliseconds) { rest.resolve(.success(())) }
        try? await rest.value()
    }

    // MARK: Snapshots

    /// Opens a snapshot at the same log position on every node. First the slaves pause, and the master opens its
    /// snapshot at or after their positions. Then each slave applies up to exactly the master's position, opens its
    /// snapshot and resumes.
    package func openSnapshots() async throws(VerifyError) {
        _ = await sendToAll([masterID] + slaveIDs, .endSnapshot)
        // Let the master rotate a large binlog file before any slave pauses, because finding a position in a large file
        // is slow.
        _ = try await sendRequest(masterID, .prepareSnapshot)
        var waiting = slaveIDs
        for _ in 0..<Self.snapshotAttemptsMax {
            var furthest: UInt64 = 0
            for (id, result) in await sendToAll(waiting, .pauseApplying) {
                switch result {
                case .success(let reply): furthest = max(furthest, reply.firstField.flatMap { UInt64($0) } ?? 0)
                case .failure(let problem): dropParticipant(id, problem.explanation)
                }
            }
            let reply = try await sendRequest(masterID, .snapshot(atLeast: furthest))
            guard let told = reply.firstField, let found = Position(list: told == "-" ? "" : told) else {
                throw .failed("the master sent no position")
            }
            waiting = []
            for (id, result) in await sendToAll(slaveIDs, .snapshotAt(found.sequence)) {
                switch result {
                case .success: break
                case .failure(.positionMissed): waiting.append(id)
                case .failure(let problem): dropParticipant(id, problem.explanation)
                }
            }
            position = found
            snapshotOpenedAtMs = EventLoop.nowMs()
            if waiting.isEmpty { return }
            // A slave missed the position. Retry with all slaves, even those that succeeded, because all need the same
            // position.
            waiting = slaveIDs
        }
        for id in waiting { dropParticipant(id, VerifyError.positionMissed.explanation) }
    }
}
