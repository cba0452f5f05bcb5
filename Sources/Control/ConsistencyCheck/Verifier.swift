package import AdminAPI
package import ClusterModel
import Consensus
import DataDirectory
package import EventLoop
import LocalDatabase
import NodeConfig
package import NodeCore
import NodeLogging
import SchemaCatalog
import SystemIO
package import TableChecksums
package import Telemetry

/// The services that verification needs from the node that it runs on.
@LoopActor package protocol VerifyDelegate: AnyObject {
    /// Returns all nodes that this node knows of.
    func nodes() -> [NodeStatus]
    /// The means to pause this slave's replication. Nil unless the node is a slave.
    var applyPause: (any ApplyPause)? { get }
}

/// Briefly stops a slave from applying transactions, so that a snapshot can be opened at an exact position. The pause
/// expires automatically.
@LoopActor package protocol ApplyPause: AnyObject {
    var isPaused: Bool { get }
    var pausedForMs: Int { get }
    /// Pauses applying for at most `milliseconds`. Returns the last sequence number that may already have been applied.
    func begin(milliseconds: Int) -> UInt64
    /// Applies up to `sequence`, then pauses for at most `milliseconds`.
    /// Returns false if applying is not paused, or if a later transaction may already have been applied.
    func advancePause(to sequence: UInt64, milliseconds: Int) -> Bool
    func end()
}

/// Manages `.verify` runs on this node. At any time, the node coordinates at most one run, and at most one run reads
/// its database.
@LoopActor package final class Verifier: DefinitionSource {
    private let context: NodeContext
    package private(set) unowned var delegate: any VerifyDelegate
    package private(set) var currentRun: VerifyRun?
    private var worker: VerifyWorker?
    private lazy var definitionReader: DefinitionReader = DefinitionReader(context)
    /// The summary of the last run that this node coordinated.
    private var lastRunSummary: String?

    /// The tables known to differ between nodes. They are also stored on disk, because a restart does not repair them.
    package private(set) var knownDifferences = KnownDifferences()
    private var differencesPath: String { context.directory.path + "/differences" }

    package private(set) var record: VerifyRecord = VerifyRecord()
    private var recordPath: String { context.directory.path + "/verified" }
    /// Called when a run in the background is cancelled, before its state is dropped.
    var onBackgroundRunCancelled: (@LoopActor (VerifyRun) -> Void)?

    package init(_ context: NodeContext, for host: any VerifyDelegate) {
        self.context = context
        self.delegate = host
        do throws(TextFile.Problem) {
            switch try TextFile.readChecksummed(differencesPath) {
            case .checked(let text)?, .unchecked(let text)?:
                knownDifferences = KnownDifferences(text: text) ?? knownDifferences
            case nil: break
            }
        } catch {
            context.log.warning(
                "could not read the stored differences between nodes; run .verify again",
                ["why": "\(error)"]
            )
        }
        // Without a record, the next verification only comes sooner.
        if case .checked(let text)? = try? TextFile.readChecksummed(recordPath) {
            record = VerifyRecord(text: text) ?? record
        }
    }

    func changeRecord(_ change: (inout VerifyRecord) -> Void) {
        let before: VerifyRecord = record
        change(&record)
        guard record != before else { return }
        do throws(SystemError) { try TextFile.replaceChecksummed(recordPath, with: record.text) } catch {
            context.log.warning("could not store the record of verifications", ["why": "\(error)"])
        }
    }

    /// Stores the master's record on a slave.
    package func adoptRecord(_ text: String) {
        if let new = VerifyRecord(text: text), new.sinceMs > 0 { changeRecord { $0 = new } }
    }

    func recordResult(_ summary: String, isComplete: Bool) {
        changeRecord { $0.ended(summary: summary, isComplete: isComplete, nowMs: Int(WallClock.unixTimeMs())) }
    }

    package func storeDifferences(_ new: KnownDifferences) {
        guard new != knownDifferences else { return }
        let before = differencesMessage
        knownDifferences = new
        if differencesMessage != before {
            if let differencesMessage {
                context.log.logAndAudit("a difference was found", ["what": differencesMessage])
            } else {
                context.log.logAndAudit("the nodes differ no more")
            }
        }
        do throws(SystemError) { try TextFile.replaceChecksummed(differencesPath, with: new.serialized) } catch {
            context.log.warning("could not store the differences between nodes", ["why": "\(error)"])
        }
    }

    package func answer(_ request: DefinitionRequest) async throws(VerifyError) -> DefinitionReply {
        let changes: DefinitionChanges = context.database.schema.shared.definitionChanges
        var reply: DefinitionReply = DefinitionReply(cursor: changes.cursor)
        switch request {
        case .changes(let cursor):
            (reply.changedScopes, reply.cursor) = changes.changes(after: cursor ?? changes.settledCursor)
        case .settle(let cursor): changes.settle(at: cursor)
        case .read(let start, let isPortable, let sequence):
            return try await definitionReader.read(start, isPortable: isPortable, atLeast: sequence)
        case .readReference(let start, let isPortable):
            return try await definitionReader.readReference(start, isPortable: isPortable)
        case .change(let scope, let cursor):
            reply.changedScopes = changes.hasChanged(scope, after: cursor) ? [scope] : []
        case .store(let definitions):
            let members: Set<NodeID> = Set(context.membership.memberSet.members.map(\.id))
            storeDifferences(
                knownDifferences.ofTables.union(definitions.ofDefinitions, of: members.union(definitions.nodes))
            )
        }
        return reply
    }

    /// The `health` message that lists the tables known to differ, or nil if there are none.
    package var differencesMessage: String? {
        knownDifferences.healthMessage(of: Set(context.membership.memberSet.members.map(\.id)))
    }

    /// Starts a verification, or returns nil if one is already running. Calls `done` once, unless the run is cancelled.
    package func startRun(_ scope: VerifyScope, done: @escaping @LoopActor (VerifyOutcome) -> Void) -> VerifyRun? {
        endBackgroundWork()
        return startRun(.requested(scope), done: done)
    }

    /// Cancels the scheduled verification that this node coordinates or takes part in. The master continues it later.
    package func endBackgroundWork() {
        if let run = currentRun, run.selection.isBackground {
            currentRun = nil
            onBackgroundRunCancelled?(run)
            run.cancel()
        }
        if worker?.isBackground == true { release(worker) }
    }

    /// Whether an operator's verification is running here or reading this node.
    package var isBusyForOperator: Bool { currentRun?.selection.isBackground == false || worker?.isBackground == false }

    func startRun(_ selection: VerifySelection, done: @escaping @LoopActor (VerifyOutcome) -> Void) -> VerifyRun? {
        guard currentRun == nil else { return nil }
        let run = VerifyRun(context, self, selection)
        self.currentRun = run
        run.begin { [self] outcome in
            self.currentRun = nil
            if !selection.isBackground { lastRunSummary = outcome.summary }
            done(outcome)
        }
        return run
    }

    package func cancel(_ run: VerifyRun) {
        guard self.currentRun === run else { return }
        self.currentRun = nil
        lastRunSummary = "cancelled: its client disconnected"
        run.cancel()
    }

    /// Returns a worker for this node's part in a verification, or nil if the node is taking part in another one or is
    /// stopping.
    package func acquireWorker(isBackground: Bool) -> VerifyWorker? {
        if !isBackground { endBackgroundWork() }
        guard worker == nil, !context.isStopping else { return nil }
        let worker = VerifyWorker(context, self, isBackground: isBackground)
        self.worker = worker
        return worker
    }

    package func release(_ worker: VerifyWorker?) {
        guard let worker else { return }
        worker.close()
        if self.worker === worker { self.worker = nil }
    }

    /// The progress of the run that this node coordinates.
    package var progressText: String? { currentRun?.progressText }

    package var statusFields: [StatusField] {
        var fields = (progressText ?? lastRunSummary).map { [StatusField("verify", $0)] } ?? []
        if worker != nil, currentRun == nil {
            fields.append(StatusField("verify.read_by", "another node, which compares this one with the master"))
        }
        guard !context.isWitness else { return fields }
        return fields + [StatusField("verify.last", lastResultText), StatusField("verify.next", nextRunText)]
    }

    private var lastResultText: String {
        guard let summary = record.summary else { return "none" }
        let result: String = differencesMessage != nil ? "differs" : record.wasComplete ? "same" : "incomplete"
        return "\(result); the last full run ended at \(WallClock.iso8601Timestamp(UInt64(record.sinceMs))), \(summary)"
    }

    private var nextRunText: String {
        guard let intervalMs = context.settings.verify.intervalMs else { return "off" }
        if let table = record.resumesAt { return "continues at \(table)" }
        return record.sinceMs == 0 ? "-" : WallClock.iso8601Timestamp(UInt64(record.dueAtMs(intervalMs: intervalMs)))
    }

    package var metrics: VerificationMetrics {
        var metrics = VerificationMetrics()
        metrics.lastEndedAtMs = record.summary == nil ? 0 : record.sinceMs
        metrics.wasIncomplete = !record.wasComplete
        if let intervalMs = context.settings.verify.intervalMs, context.membership.memberSet.dataVoters.count > 1 {
            metrics.isOverdue = record.isOverdue(intervalMs: intervalMs, nowMs: Int(WallClock.unixTimeMs()))
        }
        return metrics
    }

    package func stop() {
        currentRun?.stop()
        release(worker)
    }
}
