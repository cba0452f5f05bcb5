import ClusterModel
import DataDirectory
import EventLoop
import NodeCore
import NodeLogging
import ReplicationLog
import Slave
import Snapshots
import SystemIO

/// Prepares the journal (the node's copy of the master's binlog) when a node becomes a slave. A former master first
/// imports its own binlog.
@LoopActor struct SlaveStartup {
    private static let retryMs = 2000

    let context: NodeContext
    let snapshots: SnapshotServer
    /// Ends the process.
    let fail: @LoopActor (String) -> Void
    /// Receives the replica. `divergence` is the reason why the replica's database must be rebuilt, or nil if it need
    /// not be.
    let done: @LoopActor (Replica, _ divergence: String?) -> Void

    private var directory: NodeDirectory { context.directory }

    func run() {
        context.replicationLog.openJournal { result in
            do {
                let journal = try result.get()
                journal.logFindings(context.log)
                do throws(SystemError) { try directory.storeHasJournalMark() } catch {
                    return fail("the node's state can't be stored: \(error)")
                }
                // If the journal was lost, import the binlog again. The journal is needed to decide whether the last
                // writes as master are kept.
                let isLost = directory.state.inDoubtWritesEnd != nil && journal.isEmptyAndNew
                if directory.state.wasMaster || isLost { return importBinlog(into: journal) }
                context.replicationLog.retainBinlogFiles()
                done(try Replica(context, journal, snapshots), nil)
            } catch let problem as JournalProblem {
                fail("the journal can't be opened: \(problem)")
            } catch {
                fail("the local binlog server can't be opened: \(error)")
            }
        }
    }

    private func importBinlog(into journal: Journal) {
        journal.importBinlog(from: context.replicationLog.binlogDirectory, mayHaveHoles: directory.machineRestarted) {
            result in
            guard !context.isStopping else { return }
            switch result {
            case .success(let outcome):
                context.log.notice(
                    "this node's writes as master were imported into its journal",
                    ["after": "\(outcome.start)", "upto": "\(outcome.end)"]
                )
                do {
                    try directory.store(unsettled: outcome.end)
                    context.replicationLog.retainBinlogFiles()
                    done(try Replica(context, journal, snapshots), nil)
                } catch {
                    retryImport(journal, "\(error)")
                }
            case .failure(.system(let file, let error)): retryImport(journal, "\(JournalProblem.system(file, error))")
            case .failure(let problem): abandonBinlog(journal, problem)
            }
        }
    }

    /// Gives up on a corrupt binlog, which a retry cannot repair. The node no longer knows which writes it
    /// acknowledged, so it abstains from elections, and its database is rebuilt.
    private func abandonBinlog(_ journal: Journal, _ problem: JournalProblem) {
        journal.markAcknowledgedUnknown { failure in
            guard !context.isStopping else { return }
            if let failure { return retryImport(journal, "\(failure)") }
            do {
                let replica = try Replica(context, journal, snapshots, awaitsSnapshot: true)
                done(replica, "the binlog of its database, which was the master's, can't be read: \(problem)")
            } catch {
                retryImport(journal, "\(error)")
            }
        }
    }

    private func retryImport(_ journal: Journal, _ reason: String) {
        context.log.error(
            "this node's writes as master can't be imported into its journal; trying again",
            ["why": reason]
        )
        context.loop.after(milliseconds: Self.retryMs) { if !context.isStopping { importBinlog(into: journal) } }
    }
}
