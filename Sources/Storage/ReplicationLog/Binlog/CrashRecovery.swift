import BinlogFormat
package import ClusterModel
import DataDirectory
import Dispatch
package import EventLoop
import LocalDatabase
import MariaDBConnector
import NodeLogging
package import SystemIO

/// Finds out whether a crash has left the tables and the binlog of a private database in disagreement. See `XAHistory`
/// and `PendingDDL`.
@LoopActor package final class CrashRecovery {
    package enum Verdict: Equatable, Sendable {
        case consistent
        /// A slave's tables lack the last group of its binlog, which it must apply again.
        case binlogIsAhead
        /// The tables of a master, or of a former one, may differ from the log. Only a snapshot of another node repairs
        /// that.
        case inconsistent(String)
    }

    private static let queue: DispatchQueue = DispatchQueue(label: "ddbnode.crash-recovery")
    private static let listedMax: Int = 5

    private var isBinlogAhead: Bool = false
    private let loop: EventLoop
    private let database: LocalDatabase
    private let directory: NodeDirectory
    private let binlogDirectory: String
    private let log: NodeLog
    private var isDue: Bool = false
    private var startCount: Int = 0

    init(
        _ loop: EventLoop,
        _ database: LocalDatabase,
        _ directory: NodeDirectory,
        binlogDirectory: String,
        log: NodeLog
    ) {
        self.loop = loop
        self.database = database
        self.directory = directory
        self.binlogDirectory = binlogDirectory
        self.log = log
    }

    private var isFormerMaster: Bool { directory.state.inDoubtWritesEnd != nil }

    package var verdict: Verdict {
        if let listed = directory.state.inDoubtXIDs {
            return .inconsistent(
                "after a crash, its tables and its binlog may disagree about the XA transactions \(listed)"
            )
        }
        guard database.pendingDDL?.isInDoubt == true else { return isBinlogAhead ? .binlogIsAhead : .consistent }
        return .inconsistent(
            """
            DDL or an account statement may have been running when its database ended, and may have taken effect \
            without being logged
            """
        )
    }

    package func databaseStarted() {
        startCount += 1
        isBinlogAhead = false
        database.pendingDDL?.databaseStarted()
        isDue =
            database.isPrivate && database.server?.hasResumed != true
            && (database.server?.startedAfterCrash == true || isFormerMaster)
    }

    /// Call this when the database is known to match the log, or is the only copy.
    package func databaseReconciled() throws(SystemError) {
        isBinlogAhead = false
        database.pendingDDL?.clearDoubt()
        try directory.store(inDoubtXIDs: nil)
    }

    /// Call this if the server's recovery has logged a statement. On a former master, it has then completed DDL that
    /// the cluster does not have.
    package func recoveryWroteToBinlog() throws(SystemError) {
        if isFormerMaster { try database.pendingDDL?.recordDoubt() }
    }

    /// Sets the verdict, once for each start of the database.
    package func check(isMaster: Bool, done: @escaping @LoopActor (StepResult) -> Void) {
        guard isDue else { return done(.succeeded) }
        guard !isMaster, !isFormerMaster else {
            return compare(done) { [self] history, prepared in
                // The other nodes have dropped these, so no XA statement would ever end them here.
                database.xa.rollBackUnlogged(isMaster ? [] : history.emptyTransactions(among: prepared))
                let listed: [String] = history.disagreements(with: prepared).map(\.description).sorted()
                // The difference is stored, because it outlasts the files that show it.
                if !listed.isEmpty {
                    try directory.store(inDoubtXIDs: listed.prefix(Self.listedMax).joined(separator: " and "))
                }
            }
        }
        database.readPositions { [self] result in
            guard let positions = try? result.get() else {
                return done(.failure("the database's position could not be read"))
            }
            guard positions.appliedAsReplica < positions.binlogEnd else { return done(.succeeded) }
            compare(done) { [self] in isBinlogAhead = $0.isAhead(of: $1, after: positions.appliedAsReplica.sequence) }
        }
    }

    private func compare(
        _ done: @escaping @LoopActor (StepResult) -> Void,
        _ judge: @escaping @LoopActor (XAHistory, Set<XID>) throws -> Void
    ) {
        let start: Int = startCount
        let path: String = binlogDirectory
        let mayHaveHoles: Bool = directory.machineRestarted
        loop.run(on: Self.queue) {
            Result { try BinlogFiles(path, mayHaveHoles: mayHaveHoles).xaHistory() }
        } done: { [self] history in
            database.xa.listPrepared { [self] prepared in
                guard start == startCount, let prepared else {
                    return done(.failure("the prepared XA transactions could not be listed"))
                }
                if case .failure(let error) = history {
                    log.warning(
                        "the binlog could not be read, so it explains no prepared XA transaction",
                        ["error": "\(error)"]
                    )
                }
                do { try judge((try? history.get()) ?? XAHistory(), prepared) } catch {
                    return done(.failure("the node's state can't be stored: \(error)"))
                }
                isDue = false
                done(.succeeded)
            }
        }
    }
}
