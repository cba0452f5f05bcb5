import ClusterModel
import DataDirectory
import EventLoop
import LocalDatabase
import MariaDBConnector
import MariaDBServer
import NodeConfig
import NodeCore
import NodeLogging

/// Checks whether the database holds data that is older than the replication log (see `LogOrigin`). It runs each time the database starts,
/// before the node's role uses the database.
@LoopActor struct ExistingDataCheck {
    enum Outcome {
        /// The role may use the database, whose binlog ends at this position.
        case ready(Position)
        case retry(String)
        case refused(String)
    }

    enum Use {
        case master(serverID: UInt32, epoch: Epoch)
        case slave(journalEnd: Position)
    }

    let context: NodeContext
    let use: Use
    let done: @LoopActor (Outcome) -> Void

    private var isPrivate: Bool { context.settings.database.mode == .private }

    func run() {
        context.database.readPositions { result in
            let found: DatabasePositions
            do { found = try result.get() } catch { return done(.retry("\(error)")) }
            let logged = found.binlog
            switch use {
            case .master(let serverID, let epoch):
                guard logged == .start else { return markBaseIfNeeded(at: logged, serverID, epoch) }
                examine { _ in markBaseIfNeeded(at: logged, serverID, epoch) }
            case .slave(let journalEnd):
                let isNew = logged == .start && journalEnd == .start && !found.hasReplicated
                guard isNew, !context.database.logOrigin.isComplete, !hasPendingSnapshot else { return done(.ready(logged)) }
                examine { done($0 == .tables && isPrivate ? .refused(foreignDataMessage) : .ready(logged)) }
            }
        }
    }

    /// While a snapshot is being installed, the database has tables but no position yet. Those tables must not be taken for foreign data.
    private var hasPendingSnapshot: Bool {
        let path = context.directory.path
        return (try? SnapshotFiles(directory: path).pending() == nil && ExternalFiles(directory: path).pending() == nil) != true
    }

    private var foreignDataMessage: String {
        """
        \(context.directory.path)/mariadb holds tables that did not come from this cluster, and a slave would replace them. Move that directory \
        away to join with the master's data. To bootstrap a cluster on these tables, make it <data>/mariadb of a new master with new slaves
        """
    }

    private func examine(_ next: @escaping @LoopActor (LogOrigin.Contents) -> Void) {
        context.database.logOrigin.examine { result in
            do {
                let contents = try result.get()
                try context.database.logOrigin.record(contents)
                next(contents)
            } catch {
                done(.retry("the node cannot find out whether its database holds data: \(error)"))
            }
        }
    }

    private func markBaseIfNeeded(at position: Position, _ serverID: UInt32, _ epoch: Epoch) {
        // Another server ID normally means data from before the cluster. The exception is an external database that this node has been
        // master of: sessions that were open before the node started still log under the old server ID.
        let isForeign = position.gtid?.server != serverID && (isPrivate || !context.directory.state.wrote)
        guard epoch == .first, position == .start || isForeign, !context.database.logOrigin.isComplete else { return done(.ready(position)) }
        context.database.logOrigin.markBase(serverID: serverID) { result in
            if case .failure(let error) = result { return done(.retry("the existing data could not be given a position: \(error)")) }
            context.log.record("the database holds data from before this cluster; every new slave gets it by a snapshot", [:])
            context.database.readPositions { result in
                do { done(.ready(try result.get().binlog)) } catch { done(.retry("\(error)")) }
            }
        }
    }
}
