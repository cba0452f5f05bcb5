import Authentication
import ClusterModel
import EventLoop
import LocalDatabase
import MariaDBConnector
import Master
import NodeConfig
import NodeCore
import NodeLogging
import SessionRuntime
import Slave
import Telemetry

/// Checks the database's required settings and the node's accounts once a second, and corrects changes that bypassed
/// the node.
@LoopActor final class DatabaseWatch {
    /// ER_CON_COUNT_ERROR
    private static let tooManyConnectionsCode: UInt32 = 1040
    /// ER_ACCESS_DENIED_ERROR, ER_ACCESS_DENIED_NO_PASSWORD_ERROR, ER_ACCOUNT_HAS_BEEN_LOCKED,
    /// ER_MUST_CHANGE_PASSWORD_LOGIN
    private static let loginErrorCodes: Set<UInt32> = [1045, 1698, 4151, 1862]

    /// The number of checks that had to correct something.
    private(set) var correctionCount = 0
    private unowned let node: any NodeServices
    private unowned let supervisor: DatabaseSupervisor
    /// The fingerprint of the node's accounts as the server created them.
    private var accountsFingerprint: String?
    /// The result of the last comparison with `accountsFingerprint`, and the number of privilege changes at that time.
    private var lastComparison: (changes: Int, differs: Bool)?
    private var lastRefusedConnectionCount: Int?
    private var foreignWrites = ForeignWrites()
    private var isChecking = false
    private var isInRecoveryMode: Bool = false
    /// Descriptions of the wrong settings and changed accounts that the last check found.
    private var detectedChanges: [String] = []
    /// The reason why the accounts could not be read.
    private var accountsError: String?

    init(_ node: any NodeServices, _ supervisor: DatabaseSupervisor) {
        self.node = node
        self.supervisor = supervisor
    }

    private var database: LocalDatabase { node.context.database }
    private var log: NodeLog { node.context.log }

    var healthProblems: [HealthProblem] {
        let changes: String = detectedChanges.joined(separator: "; ")
        let foreignWrite: String? = foreignWrites.detectedWrite.map {
            """
            A write to this slave's database bypassed the node (last GTID \($0)); the database must be rebuilt from \
            another node.
            """
        }
        let recoveryMode: String =
            """
            The database runs with innodb_force_recovery, which is unsafe for writes; remove that option, and restart \
            the node.
            """
        let reverting: String = "The node is reverting changes that were made directly in its database: \(changes)."
        return HealthProblem.list([
            (.dataAtRisk, foreignWrite), (.dataAtRisk, isInRecoveryMode ? recoveryMode : nil),
            (
                .databaseSettings,
                accountsError.map { "The node cannot check its database accounts for changes: \($0)." }
            ),
            (.databaseSettings, changes.isEmpty ? nil : reverting),
        ])
    }

    /// The settings that the database must have now. Nil while the node itself is changing them.
    private var required: RequiredSettings? {
        guard supervisor.isServing, !node.roles.isFencingDatabase, !node.context.isStopping,
            !node.roles.isChangingMaster, database.isUp
        else {
            return nil
        }
        var required = RequiredSettings(
            isMaster: node.roles.isMaster,
            serverID: node.roles.serverID,
            isPrivate: database.isPrivate,
            connectionsMin: database.server?.connectionsMax ?? 0
        )
        switch node.roles.current {
        case .master(let master) where node.roles.isMaster: required.delaysCommits = master.commitGate.requiresSemiSync
        case .slave(let slave):
            required.delaysCommits = false
            required.skipsRowErrors = slave.replica.skipsRowErrors
        case .master, .witness, .none: return nil
        }
        return required
    }

    func serverStarted() {
        accountsFingerprint = nil
        lastComparison = nil
        lastRefusedConnectionCount = nil
        isChecking = false
        isInRecoveryMode = false
        detectedChanges = []
        accountsError = nil
        foreignWrites = ForeignWrites()
    }

    /// Records the accounts' fingerprint once per start of the server, before any client is let in.
    func recordAccountsFingerprint(_ done: @escaping @LoopActor (DatabaseError?) -> Void) {
        guard database.isPrivate, accountsFingerprint == nil else { return done(nil) }
        database.accounts.readFingerprint { [self] result in
            do throws(DatabaseError) { accountsFingerprint = try result.get() } catch { return done(error) }
            done(nil)
        }
    }

    // MARK: Checking

    func tick() {
        guard !isChecking, let required else { return }
        isChecking = true
        database.inspect(required) { [self] result in
            let found: LocalDatabase.Inspection
            do throws(DatabaseError) { found = try result.get() } catch { return checkFailed(error) }
            if let lastRefusedConnectionCount, found.refusedConnections > lastRefusedConnectionCount {
                node.clients.reportShortage(of: .databaseConnections)
            }
            lastRefusedConnectionCount = found.refusedConnections
            isInRecoveryMode = found.isInRecoveryMode
            // A write that bypasses the node matters only on a slave. On a master it enters the binlog, and is
            // replicated like any other.
            if required.isMaster {
                foreignWrites = ForeignWrites()
            } else {
                foreignWrites.checkBinlogState(found.binlogState, server: required.serverID)
            }
            if let write = foreignWrites.detectedWrite { rebuild(after: write) }
            compareAccounts { [self] accounts in
                isChecking = false
                // Discard the result if the required settings changed during the check, as they do when the role
                // changes.
                if self.required == required { reportAndRevertChanges(found, accounts) }
            }
        }
    }

    /// Reports whether the node's accounts differ from their fingerprint. They are read again only after a privilege
    /// change.
    private func compareAccounts(_ done: @escaping LocalDatabase.ResultHandler<Bool>) {
        guard let accountsFingerprint else { return done(.success(false)) }
        let changes = node.clients.privilegeWatch.changeCount
        if let lastComparison, lastComparison.changes == changes { return done(.success(lastComparison.differs)) }
        database.accounts.readFingerprint { [self] result in
            if case .success(let found) = result { lastComparison = (changes, found != accountsFingerprint) }
            done(result.map { $0 != accountsFingerprint })
        }
    }

    private func reportAndRevertChanges(_ found: LocalDatabase.Inspection, _ accounts: Result<Bool, DatabaseError>) {
        let accountsDiffer = (try? accounts.get()) ?? false
        let earlierError = accountsError.take()
        let earlier = detectedChanges
        // A database that is down is reported elsewhere.
        if case .failure(let error) = accounts, !error.lostConnection {
            accountsError = error.messageText
            if accountsError != earlierError {
                log.warning("the node's accounts in its database can't be read", ["why": "\(error)"])
            }
        }
        detectedChanges =
            found.unmetSettings.map { $0.setting.mismatchMessage(found: $0.found) }
            + (accountsDiffer ? ["the accounts of the node were changed"] : [])
        guard !detectedChanges.isEmpty else { return }
        let unmet = found.unmetSettings.map(\.setting)
        if detectedChanges != earlier {
            let event = "the database was changed behind the node's back"
            log.error(event, ["what": detectedChanges.joined(separator: "; ")])
            // The audit log gets only the variables' names, because their values may contain SQL.
            AuditLog.shared.addEvent(
                event,
                [("set_right", (unmet.map(\.variable) + (accountsDiffer ? ["accounts"] : [])).joined(separator: ","))]
            )
        }
        correctionCount += 1
        if !unmet.isEmpty { correctSettings(unmet) }
        if accountsDiffer { restoreAccounts(replacing: false) }
    }

    private func checkFailed(_ error: DatabaseError) {
        isChecking = false
        if error.number == Self.tooManyConnectionsCode { node.clients.reportShortage(of: .databaseConnections) }
        guard Self.loginErrorCodes.contains(error.number) else { return }
        let new = [
            """
            it refuses the node's own account (\(error.messageText)); restart the node, which recreates its accounts \
            at every start
            """
        ]
        if detectedChanges != new { log.error("the database refuses the node's login", ["why": "\(error)"]) }
        detectedChanges = new
    }

    // MARK: Correcting

    private func correctSettings(_ unmet: [RequiredSettings.Setting]) {
        for setting in unmet {
            database.correctSetting(setting) { [log] result in
                guard case .failure(let error) = result else { return }
                log.error(
                    "a setting of the database could not be corrected",
                    ["statement": setting.setGlobalSQL, "why": "\(error)"]
                )
            }
        }
        if unmet.contains(where: \.affectsCommitGate) { node.roles.current.master?.commitGate.reconfigureDatabase() }
        // Connections that were opened while a setting was wrong have inherited the wrong value.
        supervisor.renewClientConnections()
    }

    /// Tries to repair the node's accounts in place. If they still differ from their fingerprint, it recreates them.
    private func restoreAccounts(replacing: Bool) {
        guard let server = database.server else { return }
        database.accounts.restoreAccounts(of: server, replacing: replacing) { [self] result in
            if case .failure(let error) = result {
                guard replacing else { return restoreAccounts(replacing: true) }
                return log.error(
                    "the node's accounts could not be restored",
                    ["why": ServerMessageRedactor.withoutValues("\(error)")]
                )
            }
            database.accounts.readFingerprint { [self] result in
                guard case .success(let found) = result else { return }
                if !replacing, found != accountsFingerprint { return restoreAccounts(replacing: true) }
                accountsFingerprint = found
                lastComparison = nil
                supervisor.renewClientConnections()
            }
        }
    }

    /// Rebuilds a slave's database from a snapshot after a write that bypassed the node, because no other node has that
    /// write.
    private func rebuild(after write: GTID) {
        let advice = database.isPrivate ? "nothing: the database is rebuilt from another node" : "run .rebuild"
        log.error(
            """
            somebody wrote to this slave's database past its node, and those writes will be lost. Write through a node
            """,
            ["last": "\(write)", "do": advice]
        )
        guard database.isPrivate, let slave = node.roles.current.slave, !slave.isTakingSnapshot else { return }
        do throws(ReplyError) {
            try slave.rebuilder.forceRebuild(
                "a client wrote directly to its database, past its node",
                isAutomatic: true
            )
        } catch {
            log.error("this slave can't be rebuilt yet", ["why": error.messageText])
        }
    }
}
