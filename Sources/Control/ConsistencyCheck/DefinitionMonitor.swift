package import AdminAPI
package import ClusterModel
import Consensus
import DataDirectory
package import EventLoop
import LocalDatabase
import MariaDBConnector
package import NodeCore
import NodeLogging
package import Replication
import SchemaCatalog
import TableChecksums

/// On the master, compares every slave's definitions and accounts with its own, and notices when the master is the node
/// that has changed.
@LoopActor package final class DefinitionMonitor {
    /// Whether the master is writing to its log for a repair.
    package var isWriting: Bool { repairCount > 0 }

    private let context: NodeContext
    private let verifier: Verifier
    private let onUnloggedChange: @LoopActor (_ object: String) -> Void
    private var slaves: [NodeID: SlaveDefinitions] = [:]
    private var mayWrite: Bool = false
    private var repairCount: Int = 0
    /// The objects for which `onUnloggedChange` has been called, and which still differ.
    private var reportedObjects: Set<String> = []

    /// - Parameter onUnloggedChange: called if the log probably does not lead to the master's state of the object.
    package init(_ context: NodeContext, _ verifier: Verifier, onUnloggedChange: @escaping @LoopActor (String) -> Void)
    {
        self.context = context
        self.verifier = verifier
        self.onUnloggedChange = onUnloggedChange
    }

    /// On a master with slaves, names those with which not all known changes have been compared yet.
    package var statusFields: [StatusField] {
        let pending: [String] = slaves.filter { !$0.value.isCurrent }.keys.sorted().map { "\($0)" }
        return slaves.isEmpty
            ? []
            : [
                StatusField(
                    "verify.definitions",
                    pending.isEmpty ? "current" : "pending for \(pending.joined(separator: ","))"
                )
            ]
    }

    /// Call this once a second.
    ///
    /// - Parameters:
    ///   - profiles: the profiles of the connected slaves, or nil unless this node is a master that serves.
    ///   - mayWrite: false while the master is handing over.
    package func tick(slaves profiles: [NodeID: NodeProfile]?, mayWrite: Bool) {
        self.mayWrite = mayWrite
        let members: [Member] =
            profiles == nil
            ? [] : context.membership.memberSet.members.filter { $0.id != context.id && $0.kind != .witness }
        for (id, slave) in slaves where !members.contains(where: { $0.id == id }) {
            slave.stop()
            slaves[id] = nil
        }
        guard let profiles else { return reportedObjects = [] }
        forgetOwnDifferences()
        let statuses: [NodeStatus] = verifier.delegate.nodes()
        for id in members.map(\.id) {
            let slave: SlaveDefinitions = slaves[id] ?? makeSlave(id)
            slaves[id] = slave
            slave.tick(statuses.first { $0.id == id }, reportedCursor: profiles[id]?.definitionCursor)
        }
        reportUnloggedChanges(profiles)
    }

    private func makeSlave(_ id: NodeID) -> SlaveDefinitions {
        SlaveDefinitions(
            id,
            context,
            verifier,
            repairRoutineGrants: { [weak self] in await self?.replicateGrants($0) },
            onCompared: { [weak self] in self?.settleIfAllAreEqual() }
        )
    }

    /// Each node remembers this point, so that the next master need not compare everything.
    private func settleIfAllAreEqual() {
        let known: KnownDifferences = verifier.knownDifferences
        guard !slaves.isEmpty, slaves.allSatisfy({ $0.value.isCompared && known.definitions(on: $0.key).isEmpty })
        else { return }
        let changes: DefinitionChanges = context.database.schema.shared.definitionChanges
        changes.settle(at: changes.cursor)
        for slave in slaves.values { slave.settle() }
    }

    /// The master is the reference, even if it was known to differ before its election.
    private func forgetOwnDifferences() {
        var known: KnownDifferences = verifier.knownDifferences
        guard !known.definitions(on: context.id).isEmpty else { return }
        known.replaceEntries({ $0.node == context.id && DefinitionName(entry: $0.name) != nil }, found: [])
        verifier.storeDifferences(known)
    }

    /// The slaves have the state to which the log leads.
    private func reportUnloggedChanges(_ profiles: [NodeID: NodeProfile]) {
        let objects: Set<String> = Set(verifier.knownDifferences.common(to: Set(profiles.keys)).map(\.description))
        if let object = objects.subtracting(reportedObjects).min() { onUnloggedChange(object) }
        reportedObjects = objects
    }

    private func replicateGrants(_ accounts: [String]) async {
        guard mayWrite else { return }
        repairCount += 1
        defer { repairCount -= 1 }
        let result: Result<Void, DatabaseError> = await withCheckedContinuation { waiter in
            AccountReplication(of: accounts, in: [.routines], context.loop, context.adminTarget).run {
                waiter.resume(returning: $0)
            }
        }
        let names: String = accounts.sorted().prefix(10).joined(separator: ", ")
        switch result {
        case .success: context.log.notice("the master's privileges on routines were replicated", ["accounts": names])
        case .failure(let error):
            context.log.warning(
                "privileges on routines could not be replicated",
                ["accounts": names, "why": "\(error)"]
            )
        }
    }
}
