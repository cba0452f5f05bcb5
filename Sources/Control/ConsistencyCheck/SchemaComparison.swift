import BlockingClient
import ClusterModel
import EventLoop
import SchemaCatalog
import TableChecksums

/// The result of comparing one table's schema across nodes.
struct SchemaComparison {
    /// The table's schema on the master, or nil if the master has no such table.
    package let masterSchema: TableSchema?
    package private(set) var matchingNodes: [NodeID] = []
    /// A description of the difference for each node whose schema differs from the master's.
    private(set) var differenceByNode: [NodeID: String] = [:]
    package private(set) var readErrorByNode: [NodeID: String] = [:]

    /// Reads each node's current schema of the table. A lagging node may appear to differ.
    @LoopActor package static func read(_ name: TableName, _ snapshots: VerifySnapshots) async throws(VerifyError)
        -> SchemaComparison
    {
        let replies = await snapshots.sendToAll(
            [snapshots.masterID] + snapshots.slaveIDs,
            .readSchema(name, atLeast: 0)
        )
        guard let own = replies[snapshots.masterID] else { throw .nodeLost("the master is unreachable") }
        return SchemaComparison(try own.get().schema, replies, snapshots)
    }

    /// Compares the schemas again after the slaves have caught up with the master. Throws if the master's schema
    /// changes meanwhile.
    @LoopActor package static func confirmDifference(_ name: TableName, _ snapshots: VerifySnapshots)
        async throws(VerifyError) -> SchemaComparison
    {
        let scope: DefinitionScope = DefinitionScope(
            name.table == nil ? .databases : .tables,
            database: name.database,
            name: name.table
        )
        // Each reply has the master's current cursor, whichever one the request has named.
        let start: DefinitionReply? = try await snapshots.askMaster(
            .change(of: scope, after: DefinitionCursor(run: 0, number: 0))
        )
        let before = try await snapshots.sendRequest(snapshots.masterID, .readSchema(name, atLeast: 0))
        let replies = await snapshots.sendToAll(snapshots.slaveIDs, .readSchema(name, atLeast: before.appliedSequence))
        let after = try await snapshots.sendRequest(snapshots.masterID, .readSchema(name, atLeast: 0))
        let change: VerifyError = .schemaChanged("on the master, during the comparison")
        guard before.schema == after.schema else { throw change }
        let comparison: SchemaComparison = SchemaComparison(after.schema, replies, snapshots)
        guard let start, !comparison.differenceByNode.isEmpty else { return comparison }
        // A slave may have gone past that position, and seen a change that the master has undone since.
        let end: DefinitionReply? = try await snapshots.askMaster(.change(of: scope, after: start.cursor))
        guard end?.changedScopes == [] else { throw change }
        return comparison
    }

    /// MariaDB 10.11 and 11.8 print some tables differently.
    private static func differOnlyInSpelling(_ first: TableSchema, _ second: TableSchema) -> Bool {
        guard first.kind == .table || first.kind == .versioned else { return false }
        let hasOtherDefaults: Bool =
            first.createStatement.contains(" DEFAULT x'") != second.createStatement.contains(" DEFAULT x'")
        let respelled: [TableSchema] = [first, second].map { schema in
            var table: TableDefinition = TableDefinition(DDLText(Array(schema.createStatement.utf8)))
            table.moveInvisibleToEnd()
            if hasOtherDefaults { table.reduceBinaryDefaults() }
            return schema.replacing(definition: String(decoding: table.statement(named: ""), as: UTF8.self))
        }
        return respelled[0] == respelled[1]
    }

    @LoopActor private init(
        _ master: TableSchema?,
        _ replies: [NodeID: Result<VerifyReply, VerifyError>],
        _ snapshots: VerifySnapshots
    ) {
        self.masterSchema = master
        for id in snapshots.slaveIDs {
            switch replies[id] {
            case .success(let reply):
                switch (master, reply.schema) {
                case (let wanted, let found) where wanted == found: matchingNodes.append(id)
                case (let wanted?, let found?) where Self.differOnlyInSpelling(wanted, found): matchingNodes.append(id)
                case (let wanted?, let found?): differenceByNode[id] = wanted.describeDifference(found)
                case (_, nil): differenceByNode[id] = "it is missing here"
                case (nil, _): differenceByNode[id] = "it is here, and not on the master"
                }
            case .failure(.nodeLost(let why)): snapshots.dropParticipant(id, why)
            case .failure(let problem): readErrorByNode[id] = problem.explanation
            case nil: break
            }
        }
    }
}
