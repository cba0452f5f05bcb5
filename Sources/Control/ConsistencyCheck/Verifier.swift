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
    var isHolding: Bool { get }
    var heldMs: Int { get }
    /// Pauses applying for at most `milliseconds`. Returns the last sequence number that may already have been applied.
    func begin(milliseconds: Int) -> UInt64
    /// Applies up to `sequence`, then pauses for at most `milliseconds`.
    /// Returns false if applying is not paused, or if a later transaction may already have been applied.
    func move(to sequence: UInt64, milliseconds: Int) -> Bool
    func end()
}

/// Manages `.verify` runs on this node. At any time, the node coordinates at most one run, and at most one run reads its database.
@LoopActor package final class Verifier {
    private let context: NodeContext
    package private(set) unowned var host: any VerifyDelegate
    package private(set) var run: VerifyRun?
    private var worker: VerifyWorker?
    /// The summary of the last run that this node coordinated.
    private var last: String?

    /// The tables known to differ between nodes. They are also stored on disk, because a restart does not repair them.
    package private(set) var known = KnownDifferences()
    private var path: String { context.directory.path + "/differences" }

    package init(_ context: NodeContext, for host: any VerifyDelegate) {
        self.context = context
        self.host = host
        do throws(TextFile.Problem) {
            switch try TextFile.readChecked(path) {
            case .checked(let text)?, .unchecked(let text)?: known = KnownDifferences(text: text) ?? known
            case nil: break
            }
        } catch {
            context.log.warning("could not read the stored differences between nodes; run .verify again", ["why": "\(error)"])
        }
    }

    package func keep(_ new: KnownDifferences) {
        guard new != known else { return }
        let before = explanation
        known = new
        if explanation != before {
            if let explanation {
                context.log.record("a difference was found", ["what": explanation])
            } else {
                context.log.record("the nodes differ no more")
            }
        }
        do throws(SystemError) { try TextFile.replaceChecked(path, with: new.text) } catch {
            context.log.warning("could not store the differences between nodes", ["why": "\(error)"])
        }
    }

    /// The `health` message that lists the tables known to differ, or nil if there are none.
    package var explanation: String? { known.explanation(of: Set(context.membership.configuration.members.map(\.id))) }

    /// Starts a verification, or returns nil if one is already running. Calls `done` once, unless the run is cancelled.
    package func begin(_ scope: VerifyScope, done: @escaping @LoopActor (VerifyOutcome) -> Void) -> VerifyRun? {
        guard run == nil else { return nil }
        let run = VerifyRun(context, self, scope)
        self.run = run
        run.begin { [self] outcome in
            self.run = nil
            last = outcome.explanation
            done(outcome)
        }
        return run
    }

    package func cancel(_ run: VerifyRun) {
        guard self.run === run else { return }
        self.run = nil
        last = "cancelled: its client disconnected"
        run.cancel()
    }

    /// Returns a worker for this node's part in a verification, or nil if the node is taking part in another one or is stopping.
    package func lease() -> VerifyWorker? {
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
    package var progress: String? { run?.progress }

    package var statusFields: [StatusField] {
        var fields = (progress ?? last).map { [StatusField("verify", $0)] } ?? []
        if worker != nil, run == nil { fields.append(StatusField("verify.read_by", "another node, which compares this one with the master")) }
        return fields
    }

    package func stop() {
        run?.stop()
        release(worker)
    }
}
