import DataDirectory
import Glibc

/// Finds the restrictions of this process that break its database, which inherits them.
enum Sandbox {
    /// Returns a message for `health` if the database may not call `chown`, as it does for each file that it copies.
    static func ownershipProblem(in directory: String) -> String? {
        // With these IDs, the call changes nothing and needs no permission.
        guard chown(directory, .max, .max) != 0, errno == EPERM else { return nil }
        return "The node may not call chown, so CREATE OR REPLACE VIEW and mariadb-upgrade fail: "
            + """
            remove any copy of an earlier unit from /etc/systemd/system, and run systemctl daemon-reload and systemctl \
            restart ddbnode.
            """
    }

    /// Whether setuid programs run without their privileges.
    static var forbidsNewPrivileges: Bool {
        (try? TextFile.read("/proc/self/status"))?.contains("NoNewPrivs:\t1") == true
    }
}
