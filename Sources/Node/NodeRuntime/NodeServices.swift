import AdminAPI
import Backup
import ClusterModel
import ConsistencyCheck
import EventLoop
import Monitoring
import NodeCore
import PeerTransport
import SessionRuntime
import Snapshots

/// The process that a node runs in.
@LoopActor protocol NodeProcess: AnyObject {
    /// Called once, when clients can be served for the first time.
    func becameReady()
    /// Ends the process with an error.
    func fail(_ reason: String)
    /// Restarts the process with the cluster's former values, if this start has tried new ones. Returns true if it
    /// does.
    func retryStart(after reason: String) -> Bool
    func shutDown()
    func restart() throws(ReplyError)
    /// Reads the configuration file again.
    func reload() throws(ReplyError) -> AdminResult
}

/// The services that every component of a node may use. None of them refers to such a component.
///
/// A component that needs another component gets it as an argument of its initializer, so they cannot form a cycle.
@LoopActor protocol NodeServices: AnyObject {
    var context: NodeContext { get }
    var process: (any NodeProcess)? { get }
    var roles: RoleState { get }
    var elections: ElectionDriver { get }
    var clients: ClientLoops { get }
    var clientAccess: ClientAccess { get }
    var monitor: Monitor { get }
    var snapshots: SnapshotServer { get }
    var verifier: Verifier { get }
    var definitionMonitor: DefinitionMonitor { get }
    var backup: BackupService { get }
    var repositoryTester: RepositoryTester { get }
    var configuration: ConfigurationKeeper { get }
    var importKeeper: ImportKeeper { get }
    var copyGuard: CopyGuard { get }
    var splitParty: SplitParty { get }
    var splitClaimant: SplitClaimant { get }
    var splitResponder: SplitResponder { get }

    /// Ends the process with an error.
    func fail(_ reason: String)
}
