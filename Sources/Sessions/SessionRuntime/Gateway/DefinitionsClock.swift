import LocalDatabase
import MariaDBConnector
package import SessionMachine
import Synchronization

/// On the master: gives the schema and the privileges their `DefinitionsVersion`.
///
/// A client's change counts before it begins, so that gateways hear of it before its client has the reply. Any other
/// counts when the node finds it in the log or in the grant tables.
package final class DefinitionsClock: Sendable {
    private let run: UInt32 = .random(in: 0 ... .max)
    private let schema: SharedSchema
    private let privileges: PrivilegeGeneration
    private let begunCount: Atomic<UInt64> = Atomic(0)
    private let endedCount: Atomic<UInt64> = Atomic(0)

    init(_ schema: SharedSchema, _ privileges: PrivilegeGeneration) {
        self.schema = schema
        self.privileges = privileges
    }

    package var version: DefinitionsVersion {
        let steps: UInt64 = begunCount.load(ordering: .acquiring) + endedCount.load(ordering: .acquiring)
        return DefinitionsVersion(run: run, changeCount: steps + schema.changeCount + privileges.value)
    }

    /// Read this after `version`.
    var isChanging: Bool { endedCount.load(ordering: .acquiring) != begunCount.load(ordering: .acquiring) }

    func changeBegan() { begunCount.wrappingAdd(1, ordering: .releasing) }
    func changeEnded() { endedCount.wrappingAdd(1, ordering: .releasing) }
}
