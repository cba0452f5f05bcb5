import EventLoop
import Glibc
import SystemIO

/// A look at a Unix socket before libmariadb connects to it: where it can't, it closes the descriptor twice, and the second time may hit what
/// another thread has just opened.
package enum LocalSocket {
    /// Whether the other end runs as this process's system user. False for TCP, whose user is -1.
    ///
    /// Source: unix(7), `SO_PEERCRED`
    package static func isSameUser(_ descriptor: Int32) -> Bool {
        var peer: (process: pid_t, user: uid_t, group: gid_t) = (0, .max, .max)
        var size = socklen_t(MemoryLayout.size(ofValue: peer))
        return getsockopt(descriptor, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 && peer.user == geteuid()
    }

    /// Why nobody can be reached there; nil when a server holds the socket. It hears nothing of the look.
    static func problem(_ path: String) -> DatabaseError? {
        do throws(SystemError) {
            close(try reach(path, SOCK_DGRAM))
            return nil
        } catch {
            // A datagram socket can't speak to a server's; that it is there is known by then.
            return error.code == EPROTOTYPE ? nil : .unreachable(path, error.reason)
        }
    }

    /// A stream socket that doesn't block, and is the caller's.
    static func connect(_ path: String) throws(SystemError) -> Int32 { try reach(path, SOCK_STREAM) }

    private static func reach(_ path: String, _ type: __socket_type) throws(SystemError) -> Int32 {
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        guard path.utf8.count < MemoryLayout.size(ofValue: address.sun_path) else { throw SystemError("connect", ENAMETOOLONG) }
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
        let descriptor = socket(AF_UNIX, Int32(type.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue), 0)
        guard descriptor >= 0 else { throw SystemError("socket") }
        let result = withUnsafePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { Glibc.connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size)) }
        }
        guard result == 0 else {
            let error = SystemError("connect")
            close(descriptor)
            throw error
        }
        return descriptor
    }
}
