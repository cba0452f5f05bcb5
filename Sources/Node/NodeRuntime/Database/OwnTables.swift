import ClusterModel
import EventLoop
import MariaDBConnector
import NodeConfig
import NodeLogging
import SessionRuntime

extension Node {
    /// What every node's database has from its first start on, without a word in the log; then the watch over it knows what it looks like.
    func makeOwnTables(_ done: @escaping @LoopActor (String?) -> Void) {
        let opening = role == .master ? [] : [MemoryTables.openEach]
        control.queries(["SET SESSION sql_log_bin=0"] + OutcomeTable.definitions + OutcomeTable.grants + opening) { [self] result in
            control.query("SET SESSION sql_log_bin=1") { [self] after in
                ownTablesTrouble = nil
                if case .failure(let error) = result, error.isAccessDenied, settings.database.mode == .external {
                    return lacksOwnTables(error, done)
                }
                do {
                    _ = try result.get()
                    _ = try after.get()
                } catch {
                    return done("the node's own tables can't be made: \(error)")
                }
                databaseWatch.markAccounts { error in done(error.map { "the node's own accounts can't be read: \($0)" }) }
            }
        }
    }
}

extension Node {
    /// A master serves without its own tables, and only transaction ids do not work. A slave needs them to apply the log.
    fileprivate func lacksOwnTables(_ error: DatabaseError, _ done: @escaping @LoopActor (String?) -> Void) {
        let advice = "GRANT ALL ON ddbnode.* TO the node's account WITH GRANT OPTION, and restart the node"
        guard role == .master else { return failed?("the node cannot create its own tables in the external database (\(error)): \(advice)") ?? () }
        log.warning("the node cannot create its own tables, so transaction ids do not work", ["why": "\(error)", "do": advice])
        ownTablesTrouble = "This node cannot create its own tables, so transaction ids do not work: \(advice)."
        done(nil)
    }
}

extension DatabaseError {
    /// ER_DBACCESS_DENIED_ERROR, ER_TABLEACCESS_DENIED_ERROR, ER_COLUMNACCESS_DENIED_ERROR
    fileprivate var isAccessDenied: Bool { [1044, 1142, 1143].contains(number) }
}
