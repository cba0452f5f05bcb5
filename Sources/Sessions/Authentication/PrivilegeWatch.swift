package import EventLoop
package import MariaDBConnector
import NodeCore

/// Notices when what accounts may do has changed since connections were opened that they share: MariaDB binds global privileges and roles to a
/// connection when it is opened, those of a database when that is entered.
///
/// All of it is in a few tables, whatever changes them: a statement here, one that was replicated, root on the socket. Their checksums are looked at once
/// a second, and behind each login, which is to have the rights of now.
@LoopActor package final class PrivilegeWatch {
    private static let tables = ["global_priv", "db", "tables_priv", "columns_priv", "procs_priv", "roles_mapping", "proxies_priv"]
    private static let checksums = "CHECKSUM TABLE " + tables.map { "mysql." + $0 }.joined(separator: ", ")
    /// Tables that were changed by hand count from FLUSH PRIVILEGES on.
    private static let flushes = "SHOW GLOBAL STATUS LIKE 'Com_flush'"
    /// A GRANT that waits for other nodes locks these tables for as long.
    private static let patienceMs = 1000

    private let loop: EventLoop
    private let rights: PrivilegeGeneration
    /// Nothing else waits behind these tables.
    package let connection: ControlConnection
    private var mark: [[String?]]?
    private var timer: TimerID?
    private var isUnderWay = false
    private var isLate = false
    /// Who hears of the look under way, and of the one after it.
    private var asked: [@LoopActor () -> Void] = []
    private var waiting: [@LoopActor () -> Void] = []
    /// A statement is counted when it begins, and may have come into force since.
    private var settles = false
    /// How often something was found changed.
    package private(set) var changes = 0

    package init(_ loop: EventLoop, _ rights: PrivilegeGeneration) {
        self.loop = loop
        self.rights = rights
        connection = ControlConnection(loop)
    }

    /// To be called once a second while the database is up.
    package func tick() {
        if settles { rights.changed() }
        settles = false
        if !isUnderWay { look {} }
    }

    /// `done` hears when no connection is shared any more that has other rights than one opened now.
    func look(_ done: @escaping @LoopActor () -> Void) {
        if isLate {
            rights.changed()
            return done()
        }
        // What the look under way has seen may be older.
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

    /// Not known counts as changed.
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
