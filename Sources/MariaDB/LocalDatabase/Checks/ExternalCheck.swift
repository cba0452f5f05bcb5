package import ClusterModel
package import EventLoop
import MariaDBConnector
import MariaDBServer

/// Checks the settings and privileges of a server that the operator runs.
@LoopActor package struct ExternalCheck {
    private let control: ControlConnection
    private let serverSupport: ServerSupport
    private let role: Role

    package init(_ database: LocalDatabase, _ server: ServerSupport, role: Role) {
        control = database.control
        self.serverSupport = server
        self.role = role
    }

    /// Calls `done` with every problem and its remedy.
    package func run(done: @escaping @LoopActor ([String]) -> Void) {
        let required = RequiredSettings(isMaster: role == .master, isPrivate: false)
        control.query("SELECT \(required.selectList(.checkedIfExternal))") { result in
            let found: SmallResult
            do { found = try result.get() } catch { return done(["its settings can't be read: \(error)"]) }
            let problems = required.unmetSettings(.checkedIfExternal) { found[$0] }.map {
                """
                \($0.variable) is \(found[$0.variable] ?? "NULL"): set \($0.variable)=\($0.serverOption.value) in its \
                [mariadbd] section and restart it
                """
            }
            checkPrivileges { done(problems + $0) }
        }
    }

    private var requiredPrivileges: [String] {
        var needed = [
            "SELECT", "RELOAD", "PROCESS", "SUPER", "REPLICATION SLAVE", "BINLOG MONITOR", "CONNECTION ADMIN",
            "READ_ONLY ADMIN",
        ]
        if !serverSupport.superIncludesAdministration { needed += ["BINLOG ADMIN", "REPLICATION MASTER ADMIN"] }
        return needed + (role == .slave ? ["REPLICATION SLAVE ADMIN", "SLAVE MONITOR"] : [])
    }

    private func checkPrivileges(_ done: @escaping @LoopActor ([String]) -> Void) {
        control.query("SHOW GRANTS") { result in
            let found: SmallResult
            do { found = try result.get() } catch { return done(["its grants can't be read: \(error)"]) }
            let lists = found.rows.firstColumn.compactMap { grant in
                grant.firstRange(of: " ON *.* ").map { grant[..<$0.lowerBound].trimmingPrefix("GRANT ") }
            }
            let granted = Set(lists.flatMap { $0.split(separator: ", ") }.map(String.init))
            if granted.contains("ALL PRIVILEGES") { return done([]) }
            done(
                requiredPrivileges.filter { !granted.contains($0) }.map {
                    "the node's account lacks \($0): GRANT \($0) ON *.* TO it"
                }
            )
        }
    }
}
