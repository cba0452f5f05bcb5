import Glibc
import SystemIO

/// Probes a Unix socket before libmariadb connects to it. If libmariadb fails to connect, it closes the descriptor
/// twice, and the second close can hit a descriptor that another thread has just opened.
package enum LocalSocket {
    /// Whether the peer runs as the same system user as this process. False for TCP, where the user ID is -1.
    ///
    /// Source: unix(7), `SO_PEERCRED`
    package static func isSameUser(_ descriptor: Int32) -> Bool {
        var peer: (process: pid_t, user: uid_t, group: gid_t) = (0, .max, .max)
        var size = socklen_t(MemoryLayout.size(ofValue: peer))
        return getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.user == geteuid()
    }

    /// Returns the reason that the socket is unreachable, or nil if a server is bound to it. The server does not notice
    /// the probe.
    static func reachabilityError(_ path: String) -> DatabaseError? {
        do throws(SystemError) {
            close(try connectSocket(path, SOCK_DGRAM))
            return nil
        } catch {
            // A datagram socket cannot connect to a stream socket, so EPROTOTYPE shows that the server's socket exists.
            return error.code == EPROTOTYPE ? nil : .unreachable(path, error.reason)
        }
    }

    /// Returns a connected, non-blocking stream socket, which the caller must close.
    static func connect(_ path: String) throws(SystemError) -> Int32 { try connectSocket(path, SOCK_STREAM) }

    private static func connectSocket(_ path: String, _ type: __socket_type) throws(SystemError) -> Int32 {
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        guard path.utf8.count < MemoryLayout.size(ofValue: address.sun_path) else {
            throw SystemError("connect", ENAMETOOLONG)
        }
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
        let descriptor = socket(AF_UNIX, Int32(type.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue), 0)
        guard descriptor >= 0 else { throw SystemError("socket") }
        let result = withUnsafePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                Glibc.connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
            }
        }
        guard result == 0 else {
            let error = SystemError("connect")
            close(descriptor)
            throw error
        }
        return descriptor
    }
}
