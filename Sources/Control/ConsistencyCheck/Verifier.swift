package import AdminAPI
package import ClusterModel
import Consensus
import DataDirectory
package import EventLoop
package import NodeCore
import NodeLogging
import SystemIO
package import TableChecksums

/// The services that verification needs from the node that it runs on.
@LoopActor package protocol VerifyDelegate: AnyObject {
    /// Returns all nodes that this node knows of.
    func nodes() -> [NodeStatus]
    /// The means to pause this slave's replication. Nil unless the node is a slave.
    var applyPause: (any ApplyPause)? { get }
}

/// Briefly stops a slave from applying transactions, so that a snapshot can be opened at an exact position. The pause expires automatically.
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

/// Manages `.verify` runs on this node. At any time, the node coordinates at most one run, and at most one run reads its database.
@LoopActor package final class Verifier {
    private let context: NodeContext
    package private(set) unowned var delegate: any VerifyDelegate
    package private(set) var currentRun: VerifyRun?
    private var worker: VerifyWorker?
    /// The summary of the last run that this node coordinated.
    private var lastRunSummary: String?

    /// The tables known to differ between nodes. They are also stored on disk, because a restart does not repair them.
    package private(set) var knownDifferences = KnownDifferences()
    private var differencesPath: String { context.directory.path + "/differences" }

    package init(_ context: NodeContext, for host: any VerifyDelegate) {
        self.context = context
        self.delegate = host
        do throws(TextFile.Problem) {
            switch try TextFile.readChecksummed(differencesPath) {
            case .checked(let text)?, .unchecked(let text)?: knownDifferences = KnownDifferences(text: text) ?? knownDifferences
            case nil: break
            }
        } catch {
            context.log.warning("could not read the stored differences between nodes; run .verify again", ["why": "\(error)"])
        }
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

    /// The `health` message that lists the tables known to differ, or nil if there are none.
    package var differencesMessage: String? { knownDifferences.healthMessage(of: Set(context.membership.configuration.members.map(\.id))) }

    /// Starts a verification, or returns nil if one is already running. Calls `done` once, unless the run is cancelled.
    package func startRun(_ scope: VerifyScope, done: @escaping @LoopActor (VerifyOutcome) -> Void) -> VerifyRun? {
        guard currentRun == nil else { return nil }
        let run = VerifyRun(context, self, scope)
        self.currentRun = run
        run.begin { [self] outcome in
            self.currentRun = nil
            lastRunSummary = outcome.summary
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

    /// Returns a worker for this node's part in a verification, or nil if the node is taking part in another one or is stopping.
    package func acquireWorker() -> VerifyWorker? {
        guard worker == nil, !context.isStopping else { return nil }
        let worker = VerifyWorker(context, self)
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
        if worker != nil, currentRun == nil { fields.append(StatusField("verify.read_by", "another node, which compares this one with the master")) }
        return fields
    }

    package func stop() {
        currentRun?.stop()
        release(worker)
    }
}
