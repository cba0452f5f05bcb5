import CSystem
import Glibc

/// Reports to systemd, if it started this process. Source: sd_notify(3).
package enum ServiceNotifier {
    private static let socketVariable: String = "NOTIFY_SOCKET"
    private static let socketPath: String? = getenv(socketVariable).map { String(cString: $0) }

    /// Hides the socket from child processes, because mariadbd would report its own state to it. Call this before any
    /// thread starts.
    package static func claimSocket() { if socketPath != nil { unsetenv(socketVariable) } }

    /// Undoes `claimSocket` for the program that replaces this process.
    package static func releaseSocket() { if let socketPath { setenv(socketVariable, socketPath, 1) } }

    package static var isActive: Bool { socketPath != nil }

    /// Marks the service as started, feeds its watchdog, and sets the line that `systemctl status` shows.
    package static func reportAlive(status: String) { send("READY=1\nWATCHDOG=1\n" + assignment(status)) }

    /// Only sets that line.
    package static func report(status: String) { send(assignment(status)) }

    package static func reportStopping() { send("STOPPING=1") }

    private static func assignment(_ status: String) -> String {
        "STATUS=" + status.prefix(300).map { $0.isNewline ? " " : $0 }
    }

    private static func send(_ message: String) { if let socketPath { ddb_notify(socketPath, message) } }
}
