import ClusterModel
package import EventLoop
import NodeConfig
import NodeCore
import NodeLogging
import TableChecksums

/// A verification that this node coordinates. Compares each node's tables with the master's, chunk by chunk, in
/// snapshots at one GTID.
@LoopActor package final class VerifyRun {
    /// The maximum number of tables and databases in one run.
    private static let tableCountMax = 100_000
    /// The maximum number of snapshots to try for a table that keeps being altered or locked.
    private static let attemptsPerTableMax = 8
    private static let progressLogIntervalMs = 10_000

    private let context: NodeContext
    private unowned let verifier: Verifier
    let selection: VerifySelection
    private var scope: VerifyScope { selection.scope }
    /// The tables that are not finished yet, or nil until they are listed.
    private var unfinishedTables: Set<TableName>?
    private var snapshots: VerifySnapshots
    private var outcome = VerifyOutcome()
    private var completion: (@LoopActor (VerifyOutcome) -> Void)?
    private var totalTableCount = 0
    private var finishedTableCount = 0
    private var currentTableName = "-"
    private var comparedRows = 0
    private let startedAtMs = EventLoop.nowMs()
    private var progressLoggedAtMs = EventLoop.nowMs()
    private var attemptsByTable: [TableName: Int] = [:]
    /// The tables that differed in one snapshot. A difference is reported only if it shows in a second snapshot too.
    private var tablesToRecheck: Set<TableName> = []
    private var chunkSize = ChunkSize()
    private var definitionResults: [NodeID: [DefinitionComparison.Result]] = [:]

    init(_ context: NodeContext, _ verifier: Verifier, _ selection: VerifySelection) {
        self.context = context
        self.verifier = verifier
        self.selection = selection
        snapshots = VerifySnapshots(context, verifier, isBackground: selection.isBackground)
    }

    /// The table at which a later run would continue, and whether a table or node before it was left uncompared.
    var progress: (next: TableName, hasGaps: Bool)? {
        unfinishedTables?.min().map {
            (
                $0,
                outcome.lineCount(.unverified) > 0
                    || snapshots.dropReasonByNode.keys.contains { $0 != snapshots.masterID }
            )
        }
    }

    package func begin(_ done: @escaping @LoopActor (VerifyOutcome) -> Void) {
        self.completion = done
        context.log.notice(
            "verifying",
            ["scope": [scope.database, scope.table].compactMap { $0 }.joined(separator: ".")]
        )
        Task {
            await compareAllTables()
            for (id, why) in snapshots.dropReasonByNode {
                outcome.lines.append(
                    VerifyOutcome.Line(name: nil, node: id, rows: nil, state: .unverified, detail: why)
                )
            }
            outcome.position = snapshots.position
            if self.completion != nil, outcome.error == nil {
                await publishDifferences(isInScope: selection.contains)
                if case .requested(.all) = selection {
                    _ = await snapshots.sendToAll(
                        [snapshots.masterID],
                        .storeResult(summary: outcome.summary, isComplete: outcome.lineCount(.unverified) == 0)
                    )
                }
            }
            finish()
        }
    }

    /// Cancels the run because the node is stopping, and calls `completion` immediately with an error.
    package func stop() {
        outcome.error = ReplyError(.shuttingDown, "this node is stopping; verify on another one")
        let done = self.completion
        cancel()
        done?(outcome)
    }

    /// Cancels the run without calling `completion`.
    package func cancel() {
        completion = nil
        snapshots.close()
        context.log.notice("verification cancelled", ["progress": progressText])
    }

    /// Sends the known differences to all participants, so that `health` reports them on any node.
    private func publishDifferences(isInScope: (TableName) -> Bool) async {
        guard completion != nil else { return }
        var known: KnownDifferences = verifier.knownDifferences
        known.replaceEntries(
            { [definitionResults] old in
                DefinitionName(entry: old.name).map { name in
                    definitionResults[old.node, default: []].contains { $0.settles(name) }
                } ?? false
            },
            found: []
        )
        verifier.storeDifferences(
            outcome.addingDifferences(to: known, master: snapshots.masterID, isInScope: isInScope)
        )
        _ = await snapshots.sendToAll(
            ([snapshots.masterID] + snapshots.slaveIDs).filter { $0 != context.id },
            .storeDifferences(verifier.knownDifferences)
        )
    }

    private func finish() {
        snapshots.close()
        guard let completion else { return }
        self.completion = nil
        context.log.logAndAudit(
            "verified",
            ["result": outcome.summary, "took_ms": "\(EventLoop.nowMs() - startedAtMs)"],
            isUnprivileged: true
        )
        completion(outcome)
    }

    package var progressText: String {
        """
        running: \(finishedTableCount) of \(totalTableCount) tables and databases, at \(currentTableName), \
        \(comparedRows) rows compared, \(outcome.lineCount(.differs)) differences
        """
    }

    // MARK: All tables

    private func compareAllTables() async {
        do throws(VerifyError) {
            try await snapshots.connect()
            guard !snapshots.slaveIDs.isEmpty || !snapshots.dropReasonByNode.isEmpty else {
                throw .failed("the cluster has no other node to compare with")
            }
            var queue = try await fetchTableNames().filter(selection.contains)
            guard !queue.isEmpty || (scope.database == nil && scope.table == nil) else {
                throw .failed("no node has the requested database or table")
            }
            totalTableCount = queue.count
            unfinishedTables = Set(queue)
            while !queue.isEmpty, completion != nil, !snapshots.slaveIDs.isEmpty {
                try await snapshots.openSnapshots()
                queue = try await compare(queue)
            }
            _ = await snapshots.sendToAll([snapshots.masterID] + snapshots.slaveIDs, .endSnapshot)
            for id in snapshots.slaveIDs where completion != nil { await compareDefinitions(with: id) }
        } catch {
            if outcome.lines.isEmpty, snapshots.dropReasonByNode.isEmpty {
                outcome.error = ReplyError(.verifyFailed, error.explanation)
            } else {
                snapshots.dropReasonByNode[snapshots.masterID] =
                    "the remaining tables were not compared: \(error.explanation)"
            }
        }
    }

    /// Returns the names of all tables and databases in scope that exist on any node.
    private func fetchTableNames() async throws(VerifyError) -> [TableName] {
        if case .recheck(let names) = selection { return names.sorted() }
        var all: Set<TableName> = []
        for id in [snapshots.masterID] + snapshots.slaveIDs {
            var after: TableName?
            repeat {
                let reply: VerifyReply
                do throws(VerifyError) {
                    reply = try await snapshots.sendRequest(
                        id,
                        .listTables(database: scope.database, table: scope.table, after: after)
                    )
                } catch {
                    if id == snapshots.masterID { throw error }
                    snapshots.dropParticipant(id, error.explanation)
                    break
                }
                all.formUnion(reply.tableNames)
                guard all.count <= Self.tableCountMax else {
                    throw .failed("there are more than \(Self.tableCountMax) tables; verify one database at a time")
                }
                after = reply.tableNames.count == SchemaQueries.namesPerPage ? reply.tableNames.last : nil
            } while after != nil
        }
        return all.sorted()
    }

    /// Compares tables until the current snapshot expires. Returns the tables that still need to be compared.
    private func compare(_ names: [TableName]) async throws(VerifyError) -> [TableName] {
        var again: [TableName] = []
        for (index, name) in names.enumerated() {
            guard completion != nil, !snapshots.slaveIDs.isEmpty else { return [] }
            if snapshots.isSnapshotExpired { return again + names[index...] }
            currentTableName = name.description
            logProgress()
            let lineCount: Int = outcome.lines.count
            let retryCount: Int = again.count
            do throws(VerifyError) {
                if try await compare(name) { finishedTableCount += 1 } else { again.append(name) }
            } catch .readTooLong {
                finishedTableCount += 1
                recordResult(name, snapshots.slaveIDs, nil, .unverified, VerifyError.readTooLong.explanation)
            } catch .failed(let why) {
                finishedTableCount += 1
                recordResult(name, snapshots.slaveIDs, nil, .unverified, why)
            } catch .schemaChanged(let why) {
                attemptsByTable[name, default: 0] += 1
                if attemptsByTable[name, default: 0] < Self.attemptsPerTableMax {
                    again.append(name)
                } else {
                    finishedTableCount += 1
                    recordResult(name, snapshots.slaveIDs, nil, .unverified, VerifyError.schemaChanged(why).explanation)
                }
            }
            if again.count == retryCount, completion != nil { unfinishedTables?.remove(name) }
            // A long run must not keep a difference to itself until it ends.
            if outcome.lines[lineCount...].contains(where: { $0.state == .differs }) {
                await publishDifferences { _ in false }
            }
        }
        return again
    }

    /// An operator's run rests for as long as the nodes worked, up to one second. A scheduled run rests as
    /// `verify.loadPercent` says.
    private func rest(afterWorkSince beganMs: Int) async {
        let workMs: Int = EventLoop.nowMs() - beganMs
        let percent: Int = context.settings.verify.loadPercent
        await snapshots.sleep(
            milliseconds: selection.isBackground
                ? VerifyPlanner.restMs(afterWorkMs: workMs, loadPercent: percent) : min(workMs, 1000)
        )
    }

    private func logProgress() {
        context.log.debug("verify", ["table": currentTableName])
        guard EventLoop.nowMs() - progressLoggedAtMs >= Self.progressLogIntervalMs else { return }
        progressLoggedAtMs = EventLoop.nowMs()
        context.log.notice("verify", ["progress": progressText])
    }

    private func recordResult(
        _ name: TableName,
        _ nodes: [NodeID],
        _ rows: Int?,
        _ state: VerifyOutcome.State,
        _ detail: String?
    ) {
        for id in nodes {
            outcome.lines.append(VerifyOutcome.Line(name: name, node: id, rows: rows, state: state, detail: detail))
        }
    }

    // MARK: Other definitions

    /// Only an object that differs gets a line.
    private func compareDefinitions(with id: NodeID) async {
        guard let comparison = snapshots.definitionComparison(with: id) else { return }
        do throws(VerifyError) {
            let results: [DefinitionComparison.Result] = try await comparison.compareAll(
                selection.definitionScopes,
                pause: snapshots.sleep
            )
            for result in results {
                definitionResults[id, default: []].append(result)
                for (name, detail) in result.differences { recordResult(name.entry, [id], nil, .differs, detail) }
                for name in result.unsettled {
                    recordResult(name.entry, [id], nil, .unverified, "its definition keeps changing")
                }
            }
        } catch {
            // A node of an older release compares only tables.
            if error != .unknownRequest {
                snapshots.dropParticipant(id, "its routines or accounts: \(error.explanation)")
            }
        }
    }

    // MARK: One table

    /// Returns false if the table must be compared again in another snapshot.
    private func compare(_ name: TableName) async throws(VerifyError) -> Bool {
        let beganMs: Int = EventLoop.nowMs()
        var definitions = try await SchemaComparison.read(name, snapshots)
        if selection.isBackground { await rest(afterWorkSince: beganMs) }
        if !definitions.differenceByNode.isEmpty {
            definitions = try await SchemaComparison.confirmDifference(name, snapshots)
        }
        guard let shape = definitions.masterSchema else {
            recordResult(
                name,
                Array(definitions.differenceByNode.keys),
                nil,
                .differs,
                "it is here, and not on the master"
            )
            return true
        }
        let same = definitions.matchingNodes
        var lines: [(NodeID, Int?, VerifyOutcome.State, String?)] = definitions.differenceByNode.map {
            ($0, nil, .differs, $1)
        }
        lines += definitions.readErrorByNode.map { ($0, nil, .unverified, $1) }
        switch shape.comparisonMode {
        case .definitionOnly: lines += same.map { ($0, nil, .same, nil) }
        case .skipped(let why): lines += same.map { ($0, nil, .skipped, why) }
        case .rows(let isKeyed):
            let (comparison, failed) = try await comparedRows(of: name, same, isKeyed: isKeyed)
            let equal: [NodeID] = same.filter { failed[$0] == nil && comparison.differencesByNode[$0] == nil }
            let otherHistory: Set<NodeID> =
                shape.kind == .versioned ? try await compareHistory(of: name, equal, isKeyed: isKeyed) : []
            // The first time that a table differs, compare it again in a new snapshot to rule out a transient
            // difference.
            if !comparison.differencesByNode.isEmpty || !otherHistory.isEmpty, tablesToRecheck.insert(name).inserted {
                return false
            }
            for id in same {
                if let why = failed[id] {
                    lines.append((id, comparison.rowsCompared, .unverified, why))
                } else if let findings = comparison.differencesByNode[id], !findings.isEmpty {
                    lines.append((id, comparison.rowsCompared, .differs, findings.summary(shape.keyColumns)))
                } else if otherHistory.contains(id) {
                    lines.append((id, comparison.rowsCompared, .differs, "its history differs"))
                } else {
                    lines.append((id, comparison.rowsCompared, .same, nil))
                }
            }
        }
        // Skip nodes that have dropped out. Each of them gets a single result line at the end of the run.
        for (id, rows, state, detail) in lines where snapshots.slaveIDs.contains(id) {
            recordResult(name, [id], rows, state, detail)
        }
        return true
    }

    private func comparedRows(of name: TableName, _ nodes: [NodeID], isKeyed: Bool) async throws(VerifyError) -> (
        TableComparison, [NodeID: String]
    ) {
        var comparison = TableComparison(
            reference: snapshots.masterID,
            others: nodes,
            isKeyed: isKeyed,
            size: chunkSize
        )
        var failed: [NodeID: String] = [:]
        var action = comparison.firstAction()
        while completion != nil {
            let began = EventLoop.nowMs()
            let asked = comparison.rowsCompared
            switch action {
            case .findBoundary(let range, let row, let id):
                let replies = try await collectReplies(
                    name,
                    .findBoundary(table: name, range: range, row: row),
                    [id],
                    &comparison,
                    &failed
                )
                // If the node did not respond, there is no boundary key, so the range is not split.
                action = comparison.receiveBoundary(at: replies[id]?.boundaryKey)
            case .checksum(let range, let ids):
                let replies = try await collectReplies(
                    name,
                    .checksum(table: name, range: range),
                    ids,
                    &comparison,
                    &failed
                )
                action = comparison.receiveChecksums(replies.compactMapValues(\.checksum))
                comparison.chunkSize.adaptToDuration(milliseconds: EventLoop.nowMs() - began)
                chunkSize = comparison.chunkSize
            case .listRows(let range, let most, let ids):
                let replies = try await collectReplies(
                    name,
                    .listRows(table: name, range: range, rowsMax: most),
                    ids,
                    &comparison,
                    &failed
                )
                action = comparison.receiveRowDigests(replies.mapValues(\.rowDigests))
            case .finished: return (comparison, failed)
            }
            comparedRows += comparison.rowsCompared - asked
            logProgress()
            await rest(afterWorkSince: began)
            if snapshots.isSnapshotExpired, action != .finished { try await renewSnapshot() }
        }
        throw .nodeLost("the verification was cancelled")
    }

    /// Returns the slaves that have other versions of a system-versioned table's rows. A node of release 0.4.0 takes no
    /// part.
    private func compareHistory(of name: TableName, _ slaves: [NodeID], isKeyed: Bool) async throws(VerifyError) -> Set<
        NodeID
    > {
        let master: NodeID = snapshots.masterID
        let able: [NodeID] = await snapshots.sendToAll([master] + slaves, .includeHistory).compactMap {
            (try? $0.value.get()) == nil ? nil : $0.key
        }
        guard able.contains(master), able.count > 1 else { return [] }
        var different: Set<NodeID> = []
        var start: Key?
        repeat {
            let beganMs: Int = EventLoop.nowMs()
            let boundary: VerifyRequest = .findBoundary(
                table: name,
                range: KeyRange(after: start, through: nil),
                row: chunkSize.rows
            )
            let end: Key? = isKeyed ? try await snapshots.sendRequest(master, boundary).boundaryKey : nil
            let replies: [NodeID: Result<VerifyReply, VerifyError>] = await snapshots.sendToAll(
                able,
                .checksum(table: name, range: KeyRange(after: start, through: end))
            )
            let expected: RangeChecksum? = try replies[master]?.get().checksum
            for (id, reply) in replies where id != master {
                do throws(VerifyError) { if try reply.get().checksum != expected { different.insert(id) } } catch {
                    guard case .nodeLost(let why) = error else { throw error }
                    snapshots.dropParticipant(id, why)
                }
            }
            start = end
            await rest(afterWorkSince: beganMs)
            if snapshots.isSnapshotExpired, start != nil { try await renewSnapshot() }
        } while start != nil && completion != nil
        return different
    }

    /// Opens a new snapshot for the remaining chunks. All nodes still read any given chunk at the same log position.
    private func renewSnapshot() async throws(VerifyError) {
        do throws(VerifyError) { try await snapshots.openSnapshots() } catch { throw .nodeLost(error.explanation) }
    }

    /// Returns the successful responses. A node that could not read this table is added to `failed` and dropped from
    /// the comparison.
    private func collectReplies(
        _ name: TableName,
        _ request: VerifyRequest,
        _ nodes: [NodeID],
        _ comparison: inout TableComparison,
        _ failed: inout [NodeID: String]
    ) async throws(VerifyError) -> [NodeID: VerifyReply] {
        var found: [NodeID: VerifyReply] = [:]
        for (id, result) in await snapshots.sendToAll(nodes, request) {
            switch result {
            case .success(let reply): found[id] = reply
            case .failure(let problem):
                if case .schemaChanged = problem { throw problem }
                if problem == .readTooLong { throw problem }
                if id == snapshots.masterID {
                    guard case .failed(let why) = problem else { throw problem }
                    // The master cannot read the table, so no node can be compared.
                    for other in nodes where other != id {
                        failed[other] = "the master: \(why)"
                        comparison.dropNode(other)
                    }
                } else {
                    failed[id] = problem.explanation
                    comparison.dropNode(id)
                    if case .failed = problem { continue }
                    snapshots.dropParticipant(id, problem.explanation)
                }
            }
        }
        return found
    }
}
