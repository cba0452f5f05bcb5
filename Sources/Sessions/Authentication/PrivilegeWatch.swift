import ClusterModel
package import EventLoop
package import MariaDBConnector

/// Detects privilege changes that make pooled connections outdated. MariaDB binds global privileges and roles to a
/// connection when it is opened, and database privileges when the database is selected.
///
/// Every privilege change reaches the grant tables, whether it comes through this node, by replication, or from root on
/// the socket. The node therefore compares their checksums once a second, and after each login so that the new session
/// gets the current privileges. After a change, it reads the accounts that have connections, in order to find those
/// that the change concerns.
@LoopActor package final class PrivilegeWatch {
    private static let grantTables = [
        "global_priv", "db", "tables_priv", "columns_priv", "procs_priv", "roles_mapping", "proxies_priv",
    ]
    private static let checksumQuery = "CHECKSUM TABLE " + grantTables.map { "mysql." + $0 }.joined(separator: ", ")
    /// Direct changes to the grant tables take effect only at FLUSH PRIVILEGES.
    private static let flushCountQuery = "SHOW GLOBAL STATUS LIKE 'Com_flush'"
    /// A check can block, because a GRANT locks the grant tables for as long as it waits for a quorum.
    private static let checkTimeoutMs = 1000

    private let loop: EventLoop
    private let privilegeGeneration: PrivilegeGeneration
    /// A dedicated connection, so that a lock on the grant tables delays no other query.
    package let connection: ControlConnection
    private var lastChecksums: [NamedValue]?
    private var definitions: [ObjectIdentifier: AccountDefinition] = [:]
    private var hasReadChecksums: Bool = false
    private var timer: TimerID?
    private var isChecking = false
    private var hasCheckTimedOut = false
    private var currentCheckWaiters: [@LoopActor () -> Void] = []
    private var nextCheckWaiters: [@LoopActor () -> Void] = []
    /// Set after a change. The server counts a FLUSH when it begins, so connections opened just after the check may
    /// still get old privileges.
    private var invalidatesAtNextTick = false
    private var readsAccountsAgain: Bool = false
    package private(set) var changeCount = 0

    package init(_ loop: EventLoop, _ rights: PrivilegeGeneration) {
        self.loop = loop
        self.privilegeGeneration = rights
        connection = ControlConnection(loop)
    }

    /// Must be called once a second while the database is up.
    package func tick() {
        if invalidatesAtNextTick { readsAccountsAgain = true }
        invalidatesAtNextTick = false
        if !isChecking { checkForChanges {} }
    }

    /// The first check replaces all connections. It runs now, before sessions have counts or warnings in them.
    package func databaseOpened() { if lastChecksums == nil, !isChecking { checkForChanges {} } }

    /// Calls `done` once no connection with outdated privileges can be reused.
    func checkForChanges(_ done: @escaping @LoopActor () -> Void) {
        if hasCheckTimedOut {
            privilegeGeneration.increment()
            return done()
        }
        // A check that is already running may have missed a recent change, so wait for the next one.
        nextCheckWaiters.append(done)
        if !isChecking { beginCheck() }
    }

    private func beginCheck() {
        isChecking = true
        currentCheckWaiters = nextCheckWaiters
        nextCheckWaiters = []
        timer = loop.after(milliseconds: Self.checkTimeoutMs) { [weak self] in self?.checkTimedOut() }
        Task { await check() }
    }

    private func check() async {
        let reader: AccountReader = AccountReader(connection: connection)
        // A new account is read before the checksums, which then show whether it may have changed since its login.
        var found: [(WatchedAccount, AccountDefinition)] = await reader.read(
            privilegeGeneration.watchedAccounts.filter { definitions[ObjectIdentifier($0)] == nil }
        )
        let flushes: [[String?]] = (try? await connection.result(of: Self.flushCountQuery))?.rows ?? []
        let new: [NamedValue]? = (try? await connection.result(of: Self.checksumQuery)).map {
            (flushes + $0.rows).namedValues
        }
        let hasChanged: Bool = new == nil || new != lastChecksums
        if hasChanged {
            invalidatesAtNextTick = hasReadChecksums
            hasReadChecksums = hasReadChecksums || new != nil
            lastChecksums = new
            changeCount += 1
        }
        let readsAll: Bool = exchange(&readsAccountsAgain, with: false) || hasChanged
        if readsAll { found = await reader.read(privilegeGeneration.watchedAccounts) }
        record(found, mayHaveChanged: readsAll)
        finishCheck()
    }

    private func record(_ found: [(WatchedAccount, AccountDefinition)], mayHaveChanged: Bool) {
        var changes: [(account: WatchedAccount, change: WatchedAccount.Change?)] = []
        for (account, definition) in found {
            let key: ObjectIdentifier = ObjectIdentifier(account)
            changes += definition.changes(since: definitions[key], mayHaveChanged: mayHaveChanged).map { (account, $0) }
            definitions[key] = definition.exists ? definition : nil
        }
        if mayHaveChanged || !changes.isEmpty { privilegeGeneration.increment(recording: changes) }
    }

    private func finishCheck() {
        loop.cancel(timer)
        isChecking = false
        hasCheckTimedOut = false
        notifyWaiters()
        if !nextCheckWaiters.isEmpty { beginCheck() }
    }

    /// A check that times out counts as a change.
    private func checkTimedOut() {
        hasCheckTimedOut = true
        privilegeGeneration.increment()
        currentCheckWaiters += nextCheckWaiters
        nextCheckWaiters = []
        notifyWaiters()
    }

    private func notifyWaiters() {
        let asked = self.currentCheckWaiters
        self.currentCheckWaiters = []
        for done in asked { done() }
    }
}
