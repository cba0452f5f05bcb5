import ClusterModel
import EventLoop
import LocalDatabase
import NodeCore
import NodeLogging
import SchemaCatalog
import TableChecksums

/// Keeps one slave's definitions and accounts compared with the master's: whatever has changed on either node is
/// compared again.
@LoopActor final class SlaveDefinitions {
    /// A page that fails for a reason other than DDL is tried again this rarely.
    private static let failureRetryMs: Int = 60_000
    private static let restMsMax: Int = 1000
    private static let newsIntervalMs: Int = 250

    private let id: NodeID
    private let context: NodeContext
    private unowned let verifier: Verifier
    private let repairRoutineGrants: @LoopActor (_ accounts: [String]) async -> Void

    private let onCompared: @LoopActor () -> Void
    private var queue: ComparisonQueue = ComparisonQueue()
    private var masterCursor: DefinitionCursor?
    private var slaveCursor: DefinitionCursor?
    /// The slave's cursor when all members were last found equal, and the one that it has been told of.
    private var settledCursor: DefinitionCursor?
    private var sentSettledCursor: DefinitionCursor?
    /// The differences of definitions that the slave has last been sent.
    private var sentDifferences: KnownDifferences?
    /// The accounts whose privileges on routines were replicated, and have not been found equal since.
    private var repairedGrants: Set<DefinitionName> = []

    /// Nil while the slave does not replicate.
    private var status: NodeStatus?
    private var peer: VerifyPeer?

    init(
        _ id: NodeID,
        _ context: NodeContext,
        _ verifier: Verifier,
        repairRoutineGrants: @escaping @LoopActor ([String]) async -> Void,
        onCompared: @escaping @LoopActor () -> Void
    ) {
        self.id = id
        self.context = context
        self.verifier = verifier
        self.repairRoutineGrants = repairRoutineGrants
        self.onCompared = onCompared
        masterCursor = context.database.schema.shared.definitionChanges.settledCursor
        // A difference from the former master may be none from this one.
        add(verifier.knownDifferences.definitions(on: id).map(\.scope))
    }

    /// Whether nothing is left to compare, or to tell the slave.
    var isCurrent: Bool { isCompared && settledCursor == sentSettledCursor }

    /// Whether nothing is known to await a comparison.
    var isCompared: Bool {
        let hasAllChanges: Bool =
            slaveCursor != nil && masterCursor == context.database.schema.shared.definitionChanges.cursor
        return hasAllChanges && queue.isEmpty && peer == nil && status != nil
    }

    /// Call this when all members are equal.
    func settle() { settledCursor = slaveCursor }

    /// Call this once a second.
    ///
    /// - Parameter reportedCursor: the text of the slave's cursor, or nil if it is not connected, or its release has
    ///   none.
    func tick(_ reported: NodeStatus?, reportedCursor: String?) {
        addMasterChanges()
        status = reported?.state.isReplicating == true && reportedCursor != nil ? reported : nil
        guard let status else { return stop() }
        let hasNews: Bool =
            reportedCursor != slaveCursor?.description || sentDifferences != verifier.knownDifferences.ofDefinitions
            || settledCursor != sentSettledCursor
        guard peer == nil, hasNews || queue.hasWork(applied: status.appliedPosition.sequence, nowMs: EventLoop.nowMs())
        else { return }
        let peer: VerifyPeer = VerifyPeer(context, id, status.address)
        self.peer = peer
        Task {
            do throws(VerifyError) { try await work(with: peer) } catch {
                context.log.debug(
                    "the comparison of definitions is interrupted",
                    ["node": "\(id)", "why": error.explanation]
                )
            }
            peer.close()
            guard self.peer === peer else { return }
            self.peer = nil
            onCompared()
        }
    }

    func stop() { peer.take()?.close() }

    private func addMasterChanges() {
        let changes: DefinitionChanges = context.database.schema.shared.definitionChanges
        while masterCursor != changes.cursor {
            let (scopes, next): ([DefinitionScope], DefinitionCursor) = changes.changes(after: masterCursor)
            masterCursor = next
            add(scopes)
        }
    }

    private func add(_ scopes: [DefinitionScope]) {
        let definitions: [DefinitionScope] = scopes.filter { !$0.isOfRows }
        queue.add(definitions.map { DefinitionPage.Start($0) }, sequence: context.appliedPosition.value.sequence)
    }

    // MARK: Comparing

    private func work(with peer: VerifyPeer) async throws(VerifyError) {
        try await peer.connect()
        let comparison: DefinitionComparison = DefinitionComparison(master: verifier, slave: peer)
        var newsDueMs: Int = .min
        repeat {
            if queue.isEmpty || EventLoop.nowMs() >= newsDueMs {
                try await exchangeNews(with: peer)
                newsDueMs = EventLoop.nowMs() + Self.newsIntervalMs
            }
            let applied: UInt64 = status?.appliedPosition.sequence ?? 0
            guard self.peer === peer, let start = queue.takeNext(applied: applied, nowMs: EventLoop.nowMs()) else {
                return
            }
            let beganMs: Int = EventLoop.nowMs()
            do throws(VerifyError) {
                let result: DefinitionComparison.Result = try await comparison.compare(start)
                guard self.peer === peer else { throw .nodeLost("it has stopped replicating") }
                await record(result)
            } catch {
                postpone(start, after: error)
                if case .nodeLost = error { throw error }
            }
            await context.loop.sleep(milliseconds: min(EventLoop.nowMs() - beganMs, Self.restMsMax))
        } while true
    }

    private func exchangeNews(with slave: VerifyPeer) async throws(VerifyError) {
        let known: KnownDifferences = verifier.knownDifferences.ofDefinitions
        if sentDifferences != known {
            _ = try await slave.answer(.store(known))
            // A verification that release 0.4.0 coordinates clears these entries without comparing them.
            add(Set(sentDifferences?.definitions(on: id) ?? []).subtracting(known.definitions(on: id)).map(\.scope))
            sentDifferences = known
        }
        if let cursor = settledCursor, cursor != sentSettledCursor {
            _ = try await slave.answer(.settle(at: cursor))
            sentSettledCursor = cursor
        }
        let reply: DefinitionReply = try await slave.answer(.changes(after: slaveCursor))
        slaveCursor = reply.cursor
        // A rebuild or an operator may have removed a difference, also that of an object that depends on the changed
        // one.
        if !reply.changedScopes.isEmpty { add(reply.changedScopes + known.definitions(on: id).map(\.scope)) }
    }

    private func postpone(_ start: DefinitionPage.Start, after error: VerifyError) {
        var delayMs: Int = ComparisonQueue.retryMs
        if case .failed(let why) = error {
            context.log.warning(
                "definitions cannot be compared",
                ["node": "\(id)", "kind": start.scope.kind.rawValue, "why": why]
            )
            delayMs = Self.failureRetryMs
        }
        queue.add([start], sequence: 0, notBeforeMs: EventLoop.nowMs() + delayMs)
    }

    private func record(_ comparison: DefinitionComparison.Result) async {
        var result: DefinitionComparison.Result = comparison
        // A replica grants a new routine to its definer by itself, so these privileges are replicated once before they
        // count as different.
        let unrepaired: [DefinitionName] = result.differences.keys.filter {
            $0.kind == .routineGrants && !repairedGrants.contains($0)
        }
        repairedGrants = repairedGrants.filter { !comparison.settles($0) || comparison.differences[$0] != nil }.union(
            unrepaired
        )
        result.unsettled.formUnion(unrepaired)

        var known: KnownDifferences = verifier.knownDifferences
        let found: [KnownDifferences.Difference] = Set(result.differences.keys).subtracting(unrepaired).map {
            KnownDifferences.Difference(id, $0.entry)
        }
        known.replaceEntries(
            { $0.node == id && DefinitionName(entry: $0.name).map(result.settles) == true },
            found: Set(found)
        )
        // The slave may have stored other values while its table differed.
        let corrected: Set<DefinitionName> = Set(verifier.knownDifferences.definitions(on: id)).subtracting(
            known.definitions(on: id)
        )
        context.database.schema.shared.definitionChanges.record(
            corrected.filter { $0.kind == .table }.map { DefinitionScope(.rows, database: $0.database, name: $0.name) }
        )
        verifier.storeDifferences(known)

        if !unrepaired.isEmpty { await repairRoutineGrants(unrepaired.map(\.name)) }
        queue.add(result.following, sequence: 0)
        let again: [DefinitionPage.Start] = Set(result.unsettled.map(\.scope)).map { DefinitionPage.Start($0) }
        queue.add(
            again,
            sequence: context.appliedPosition.value.sequence,
            notBeforeMs: EventLoop.nowMs() + ComparisonQueue.retryMs
        )
    }
}
