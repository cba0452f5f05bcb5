package import ClusterModel
package import EventLoop
package import NodeCore
import NodeLogging
import TableChecksums

/// A verification that this node coordinates. Compares each node's tables with the master's, chunk by chunk, in snapshots at one GTID.
@LoopActor package final class VerifyRun {
    /// The maximum number of tables and databases in one run.
    private static let namesMax = 100_000
    /// The maximum number of snapshots to try for a table that keeps being altered or locked.
    private static let triesMax = 8
    private static let logEveryMs = 10_000

    private let context: NodeContext
    private unowned let verifier: Verifier
    private let scope: VerifyScope
    private var snapshots: VerifySnapshots
    private var outcome = VerifyOutcome()
    private var done: (@LoopActor (VerifyOutcome) -> Void)?
    private var total = 0
    private var finished = 0
    private var current = "-"
    private var rows = 0
    private let beganMs = EventLoop.nowMs()
    private var loggedMs = EventLoop.nowMs()
    private var tries: [TableName: Int] = [:]
    /// The tables that differed in one snapshot. A difference is reported only if it shows in a second snapshot too.
    private var suspected: Set<TableName> = []
    private var size = ChunkSize()

    package init(_ context: NodeContext, _ verifier: Verifier, _ scope: VerifyScope) {
        self.context = context
        self.verifier = verifier
        self.scope = scope
        snapshots = VerifySnapshots(context, verifier)
    }

    package func begin(_ done: @escaping @LoopActor (VerifyOutcome) -> Void) {
        self.done = done
        context.log.notice("verifying", ["scope": [scope.database, scope.table].compactMap { $0 }.joined(separator: ".")])
        Task {
            await run()
            for (id, why) in snapshots.lost {
                outcome.lines.append(VerifyOutcome.Line(name: nil, node: id, rows: nil, state: .unverified, detail: why))
            }
            if self.done != nil, outcome.error == nil { await publishDifferences() }
            finish()
        }
    }

    /// Cancels the run because the node is stopping, and calls `completion` immediately with an error.
    package func stop() {
        outcome.error = ReplyError(.shuttingDown, "this node is stopping; verify on another one")
        let done = self.done
        cancel()
        done?(outcome)
    }

    /// Cancels the run without calling `completion`.
    package func cancel() {
        done = nil
        snapshots.close()
        context.log.notice("verification cancelled", ["progress": progress])
    }

    /// Sends the known differences to all participants, so that `health` reports them on any node.
    private func publishDifferences() async {
        verifier.keep(outcome.added(to: verifier.known, scope))
        _ = await snapshots.askAll(([snapshots.master] + snapshots.others).filter { $0 != context.id }, .keep(verifier.known))
    }

    private func finish() {
        snapshots.close()
        guard let done else { return }
        self.done = nil
        outcome.position = snapshots.position
        context.log.record("verified", ["result": outcome.explanation, "took_ms": "\(EventLoop.nowMs() - beganMs)"], isUnprivileged: true)
        done(outcome)
    }

    package var progress: String {
        "running: \(finished) of \(total) tables and databases, at \(current), \(rows) rows compared, \(outcome.count(.differs)) differences"
    }

    // MARK: All tables

    private func run() async {
        do throws(VerifyError) {
            try await snapshots.connect()
            guard !snapshots.others.isEmpty || !snapshots.lost.isEmpty else { throw .failed("the cluster has no other node to compare with") }
            var queue = try await names()
            guard !queue.isEmpty || (scope.database == nil && scope.table == nil) else {
                throw .failed("no node has the requested database or table")
            }
            total = queue.count
            while !queue.isEmpty, done != nil, !snapshots.others.isEmpty {
                try await snapshots.take()
                queue = try await compare(queue)
            }
        } catch {
            if outcome.lines.isEmpty, snapshots.lost.isEmpty {
                outcome.error = ReplyError(.verifyFailed, error.explanation)
            } else {
                snapshots.lost[snapshots.master] = "the remaining tables were not compared: \(error.explanation)"
            }
        }
    }

    /// Returns the names of all tables and databases in scope that exist on any node.
    private func names() async throws(VerifyError) -> [TableName] {
        var all: Set<TableName> = []
        for id in [snapshots.master] + snapshots.others {
            var after: TableName?
            repeat {
                let reply: VerifyReply
                do throws(VerifyError) {
                    reply = try await snapshots.ask(id, .names(database: scope.database, table: scope.table, after: after))
                } catch {
                    if id == snapshots.master { throw error }
                    snapshots.lose(id, error.explanation)
                    break
                }
                all.formUnion(reply.names)
                guard all.count <= Self.namesMax else { throw .failed("there are more than \(Self.namesMax) tables; verify one database at a time") }
                after = reply.names.count == SchemaQueries.pageRows ? reply.names.last : nil
            } while after != nil
        }
        return all.sorted()
    }

    /// Compares tables until the current snapshot expires. Returns the tables that still need to be compared.
    private func compare(_ names: [TableName]) async throws(VerifyError) -> [TableName] {
        var again: [TableName] = []
        for (index, name) in names.enumerated() {
            guard done != nil, !snapshots.others.isEmpty else { return [] }
            if snapshots.isOld { return again + names[index...] }
            current = name.description
            log()
            do throws(VerifyError) {
                if try await compare(name) { finished += 1 } else { again.append(name) }
            } catch .failed(let why) {
                finished += 1
                report(name, snapshots.others, nil, .unverified, why)
            } catch .redefined(let why) {
                tries[name, default: 0] += 1
                if tries[name, default: 0] < Self.triesMax {
                    again.append(name)
                } else {
                    finished += 1
                    report(name, snapshots.others, nil, .unverified, VerifyError.redefined(why).explanation)
                }
            }
        }
        return again
    }

    private func log() {
        context.log.debug("verify", ["table": current])
        guard EventLoop.nowMs() - loggedMs >= Self.logEveryMs else { return }
        loggedMs = EventLoop.nowMs()
        context.log.notice("verify", ["progress": progress])
    }

    private func report(_ name: TableName, _ nodes: [NodeID], _ rows: Int?, _ state: VerifyOutcome.State, _ detail: String?) {
        for id in nodes { outcome.lines.append(VerifyOutcome.Line(name: name, node: id, rows: rows, state: state, detail: detail)) }
    }

    // MARK: One table

    /// Returns false if the table must be compared again in another snapshot.
    private func compare(_ name: TableName) async throws(VerifyError) -> Bool {
        var definitions = try await VerifyDefinitions.read(name, snapshots)
        if !definitions.differing.isEmpty { definitions = try await VerifyDefinitions.confirm(name, snapshots) }
        guard let shape = definitions.master else {
            report(name, Array(definitions.differing.keys), nil, .differs, "it is here, and not on the master")
            return true
        }
        let same = definitions.same
        var lines: [(NodeID, Int?, VerifyOutcome.State, String?)] = definitions.differing.map { ($0, nil, .differs, $1) }
        lines += definitions.unread.map { ($0, nil, .unverified, $1) }
        switch shape.comparison {
        case .definitionOnly: lines += same.map { ($0, nil, .same, nil) }
        case .skipped(let why): lines += same.map { ($0, nil, .skipped, why) }
        case .rows(let isKeyed):
            let (comparison, failed) = try await rows(of: name, same, isKeyed: isKeyed)
            // The first time that a table differs, compare it again in a new snapshot to rule out a transient difference.
            if !comparison.findings.isEmpty, suspected.insert(name).inserted { return false }
            for id in same {
                if let why = failed[id] {
                    lines.append((id, comparison.rowsCompared, .unverified, why))
                } else if let findings = comparison.findings[id], !findings.isEmpty {
                    lines.append((id, comparison.rowsCompared, .differs, findings.explanation(shape.key)))
                } else {
                    lines.append((id, comparison.rowsCompared, .same, nil))
                }
            }
        }
        // Skip nodes that have dropped out. Each of them gets a single result line at the end of the run.
        for (id, rows, state, detail) in lines where snapshots.others.contains(id) { report(name, [id], rows, state, detail) }
        return true
    }

    private func rows(of name: TableName, _ nodes: [NodeID], isKeyed: Bool) async throws(VerifyError) -> (TableComparison, [NodeID: String]) {
        var comparison = TableComparison(reference: snapshots.master, others: nodes, isKeyed: isKeyed, size: size)
        var failed: [NodeID: String] = [:]
        var action = comparison.began()
        while done != nil {
            let began = EventLoop.nowMs()
            let asked = comparison.rowsCompared
            switch action {
            case .cut(let range, let row, let id):
                let replies = try await answers(name, .cut(name, range, row: row), [id], &comparison, &failed)
                // If the node did not respond, there is no boundary key, so the range is not split.
                action = comparison.wasCut(at: replies[id]?.key)
            case .sum(let range, let ids):
                let replies = try await answers(name, .sum(name, range), ids, &comparison, &failed)
                action = comparison.summed(replies.compactMapValues(\.sum))
                comparison.size.took(milliseconds: EventLoop.nowMs() - began)
                size = comparison.size
            case .list(let range, let most, let ids):
                let replies = try await answers(name, .list(name, range, rowsMax: most), ids, &comparison, &failed)
                action = comparison.listed(replies.mapValues(\.digests))
            case .finished: return (comparison, failed)
            }
            rows += comparison.rowsCompared - asked
            log()
            // Throttle: pause for as long as the nodes worked, up to one second.
            await snapshots.pause(milliseconds: min(EventLoop.nowMs() - began, 1000))
            if snapshots.isOld, action != .finished { try await renewSnapshot() }
        }
        throw .lost("the verification was cancelled")
    }

    /// Opens a new snapshot for the remaining chunks. All nodes still read any given chunk at the same log position.
    private func renewSnapshot() async throws(VerifyError) {
        do throws(VerifyError) { try await snapshots.take() } catch { throw .lost(error.explanation) }
    }

    /// Returns the successful responses. A node that could not read this table is added to `failed` and dropped from the comparison.
    private func answers(
        _ name: TableName, _ request: VerifyRequest, _ nodes: [NodeID], _ comparison: inout TableComparison, _ failed: inout [NodeID: String]
    ) async throws(VerifyError) -> [NodeID: VerifyReply] {
        var found: [NodeID: VerifyReply] = [:]
        for (id, result) in await snapshots.askAll(nodes, request) {
            switch result {
            case .success(let reply): found[id] = reply
            case .failure(let problem):
                if case .redefined = problem { throw problem }
                if id == snapshots.master {
                    guard case .failed(let why) = problem else { throw problem }
                    // The master cannot read the table, so no node can be compared.
                    for other in nodes where other != id {
                        failed[other] = "the master: \(why)"
                        comparison.lost(other)
                    }
                } else {
                    failed[id] = problem.explanation
                    comparison.lost(id)
                    if case .failed = problem { continue }
                    snapshots.lose(id, problem.explanation)
                }
            }
        }
        return found
    }
}
