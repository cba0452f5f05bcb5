import ClusterModel
import DataDirectory
import EventLoop
import LocalDatabase
import MariaDBConnector
import MariaDBServer
import NodeConfig
import NodeCore
import NodeLogging

/// Checks whether the database holds data that is older than the replication log (see `LogOrigin`). It runs each time
/// the database starts, before the node's role uses the database.
@LoopActor struct ExistingDataCheck {
    enum Outcome {
        /// The role may use the database, whose binlog ends at this position.
        case ready(Position)
        case retry(String)
        case refused(String)
    }

    enum IntendedRole {
        case master(serverID: UInt32, epoch: Epoch)
        case slave(journalEnd: Position)
    }

    let context: NodeContext
    let use: IntendedRole
    let done: @LoopActor (Outcome) -> Void

    private var isDatabasePrivate: Bool { context.settings.database.mode == .private }

    func run() {
        context.database.readPositions { result in
            let found: DatabasePositions
            do { found = try result.get() } catch { return done(.retry("\(error)")) }
            let logged = found.binlogEnd
            switch use {
            case .master(let serverID, let epoch):
                guard logged == .start else { return markExistingDataIfNeeded(at: logged, serverID, epoch) }
                examineContents { _ in markExistingDataIfNeeded(at: logged, serverID, epoch) }
            case .slave(let journalEnd):
                let isNew = logged == .start && journalEnd == .start && !found.hasReplicated
                guard isNew, !context.database.logOrigin.logCoversAllData, !hasPendingSnapshot else {
                    return done(.ready(logged))
                }
                examineContents {
                    done($0 == .tables && isDatabasePrivate ? .refused(foreignDataMessage) : .ready(logged))
                }
            }
        }
    }

    /// While a snapshot is being installed, the database has tables but no position yet. Those tables must not be taken
    /// for foreign data.
    private var hasPendingSnapshot: Bool {
        let path = context.directory.path
        return
            (try? SnapshotFiles(directory: path).pendingPosition() == nil
            && ExternalFiles(directory: path).pendingLoadPosition() == nil) != true
    }

    private var foreignDataMessage: String {
        """
        \(context.directory.path)/mariadb holds tables that did not come from this cluster, and a slave would replace \
        them. Move that directory away to join with the master's data. To bootstrap a cluster on these tables, make it \
        <data>/mariadb of a new master with new slaves
        """
    }

    private func examineContents(_ next: @escaping @LoopActor (LogOrigin.Contents) -> Void) {
        context.database.logOrigin.examineContents { result in
            do {
                let contents = try result.get()
                try context.database.logOrigin.record(contents)
                next(contents)
            } catch {
                done(.retry("the node cannot find out whether its database holds data: \(error)"))
            }
        }
    }

    private func markExistingDataIfNeeded(at position: Position, _ serverID: UInt32, _ epoch: Epoch) {
        // Another server ID normally means data from before the cluster. The exception is an external database that
        // this node has been master of: sessions that were open before the node started still log under the old server
        // ID.
        let isForeign = position.gtid?.serverID != serverID && (isDatabasePrivate || !context.directory.state.wasMaster)
        guard epoch == .first, position == .start || isForeign, !context.database.logOrigin.logCoversAllData else {
            return done(.ready(position))
        }
        context.database.logOrigin.logBaseTransaction(serverID: serverID) { result in
            if case .failure(let error) = result {
                return done(.retry("the existing data could not be given a position: \(error)"))
            }
            context.log.logAndAudit(
                "the database holds data from before this cluster; every new slave gets it by a snapshot",
                [:]
            )
            context.database.readPositions { result in
                do { done(.ready(try result.get().binlogEnd)) } catch { done(.retry("\(error)")) }
            }
        }
    }
}
