package import EventLoop
package import MariaDBConnector
import NodeCore

/// Detects privilege changes that make pooled connections outdated. MariaDB binds global privileges and roles to a connection when it is
/// opened, and database privileges when the database is selected.
///
/// Every privilege change reaches the grant tables, whether it comes through this node, by replication, or from root on the socket. The node
/// therefore compares their checksums once a second, and after each login so that the new session gets the current privileges.
@LoopActor package final class PrivilegeWatch {
    private static let tables = ["global_priv", "db", "tables_priv", "columns_priv", "procs_priv", "roles_mapping", "proxies_priv"]
    private static let checksums = "CHECKSUM TABLE " + tables.map { "mysql." + $0 }.joined(separator: ", ")
    /// Direct changes to the grant tables take effect only at FLUSH PRIVILEGES.
    private static let flushes = "SHOW GLOBAL STATUS LIKE 'Com_flush'"
    /// A check can block, because a GRANT locks the grant tables for as long as it waits for a quorum.
    private static let patienceMs = 1000

    private let loop: EventLoop
    private let rights: PrivilegeGeneration
    /// A dedicated connection, so that a lock on the grant tables delays no other query.
    package let connection: ControlConnection
    private var mark: [[String?]]?
    private var timer: TimerID?
    private var isUnderWay = false
    private var isLate = false
    private var asked: [@LoopActor () -> Void] = []
    private var waiting: [@LoopActor () -> Void] = []
    /// Set after a change. The server counts a FLUSH when it begins, so connections opened just after the check may still get old privileges.
    private var settles = false
    package private(set) var changes = 0

    package init(_ loop: EventLoop, _ rights: PrivilegeGeneration) {
        self.loop = loop
        self.rights = rights
        connection = ControlConnection(loop)
    }

    /// Must be called once a second while the database is up.
    package func tick() {
        if settles { rights.changed() }
        settles = false
        if !isUnderWay { look {} }
    }

    /// Calls `done` once no connection with outdated privileges can be reused.
    func look(_ done: @escaping @LoopActor () -> Void) {
        if isLate {
            rights.changed()
            return done()
        }
        // A check that is already running may have missed a recent change, so wait for the next one.
        waiting.append(done)
        if !isUnderWay { begin() }
    }

    private func begin() {
        isUnderWay = true
        (asked, waiting) = (waiting, [])
        timer = loop.after(milliseconds: Self.patienceMs) { [weak self] in self?.tookTooLong() }
        var flushes: [[String?]] = []
        connection.query(Self.flushes) { if case .success(let found) = $0 { flushes = found.rows } }
        connection.query(Self.checksums) { [weak self] in
            guard let self else { return }
            if case .success(let found) = $0 { self.found(flushes + found.rows) } else { self.found(nil) }
        }
    }

    private func found(_ new: [[String?]]?) {
        loop.cancel(timer)
        (isUnderWay, isLate) = (false, false)
        if new == nil || new != mark {
            mark = new
            changes += 1
            settles = true
            rights.changed()
        }
        answer()
        if !waiting.isEmpty { begin() }
    }

    /// A check that times out counts as a change.
    private func tookTooLong() {
        isLate = true
        rights.changed()
        asked += waiting
        waiting = []
        answer()
    }

    private func answer() {
        let asked = self.asked
        self.asked = []
        for done in asked { done() }
    }
}
