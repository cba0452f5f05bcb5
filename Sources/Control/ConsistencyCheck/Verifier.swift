package import ClusterModel
import Consensus
package import EventLoop
package import NodeCore
import NodeLogging
import NodeStorage
import SystemIO
package import TableChecksums
package import TextProtocol

/// What a verification asks of the node it runs on.
@LoopActor package protocol VerifyHost: AnyObject {
    /// Everybody this node knows of.
    func nodes() -> [NodeStatus]
    /// Nil on a master, which applies nothing.
    var positionHold: (any PositionHold)? { get }
}

/// Keeps a slave's database at one position for a moment. It goes by itself after its time.
@LoopActor package protocol PositionHold: AnyObject {
    var isHolding: Bool { get }
    /// Since it began.
    var heldMs: Int { get }
    /// Applies no more from now on, for at most so long; the last sequence that may be applied already.
    func begin(milliseconds: Int) -> UInt64
    /// Applies what comes up to `sequence`, and no more for at most so long; false when nothing is held, or more may be applied already.
    func move(to sequence: UInt64, milliseconds: Int) -> Bool
    func end()
}

/// A node's verifications: the one that it drives, and the one that reads its database, of which there is one at a time.
@LoopActor package final class Verifier {
    private let context: NodeContext
    package private(set) unowned var host: any VerifyHost
    package private(set) var run: VerifyRun?
    private var worker: VerifyWorker?
    /// What came of the last run that this node drove.
    private var last: String?

    /// On disk, too: a restart makes nothing the same.
    package private(set) var known = KnownDifferences()
    private var path: String { context.directory.path + "/differences" }

    package init(_ context: NodeContext, for host: any VerifyHost) {
        self.context = context
        self.host = host
        do throws(TextFile.Problem) {
            switch try TextFile.readChecked(path) {
            case .checked(let text)?, .unchecked(let text)?: known = KnownDifferences(text: text) ?? known
            case nil: break
            }
        } catch {
            context.log.warning("what differs between the nodes is not known any more; .verify tells", ["why": "\(error)"])
        }
    }

    package func keep(_ new: KnownDifferences) {
        guard new != known else { return }
        let before = words
        known = new
        if words != before {
            if let words { context.log.record("a difference was found", ["what": words]) } else { context.log.record("the nodes differ no more") }
        }
        do throws(SystemError) { try TextFile.replaceChecked(path, with: new.text) } catch {
            context.log.warning("what differs between the nodes could not be stored", ["why": "\(error)"])
        }
    }

    /// For `health`.
    package var words: String? { known.words(of: Set(context.membership.configuration.members.map(\.id))) }

    /// Begins to compare; nil while another one is under way. `done` is called once, unless it is cancelled.
    package func begin(_ scope: VerifyScope, done: @escaping @LoopActor (VerifyOutcome) -> Void) -> VerifyRun? {
        guard run == nil else { return nil }
        let run = VerifyRun(context, self, scope)
        self.run = run
        run.begin { [self] outcome in
            self.run = nil
            last = outcome.words
            done(outcome)
        }
        return run
    }

    package func cancel(_ run: VerifyRun) {
        guard self.run === run else { return }
        self.run = nil
        last = "ended before it was through: its client left"
        run.cancel()
    }

    /// This node's part in a verification; nil while it takes part in another one.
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

    /// How far the one is that this node drives.
    package var progress: String? { run?.progress }

    package var statusRows: [[String?]] {
        var rows: [[String?]] = []
        if let words = progress ?? last { rows.append(["verify", words]) }
        if worker != nil, run == nil { rows.append(["verify.read_by", "another node, which compares this one with the master"]) }
        return rows
    }

    package func stop() {
        run?.stop()
        release(worker)
    }
}
