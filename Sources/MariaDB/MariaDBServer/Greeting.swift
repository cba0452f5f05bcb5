import CSystem
import Glibc

/// The server's initial handshake packet. The server sends it only after the `--init-file` has run.
enum Greeting {
    /// Connects to the socket without reading from it. Returns nil if the server is not listening yet.
    static func connect(to path: String) -> Int32? {
        let descriptor = socket(
            AF_UNIX,
            Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue) | Int32(SOCK_NONBLOCK.rawValue),
            0
        )
        if descriptor < 0 { return nil }
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) {
            $0.copyBytes(from: path.utf8.prefix(ServerPaths.socketPathBytesMax))
        }
        let result = withUnsafePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                Glibc.connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
            }
        }
        if result == 0 { return descriptor }
        close(descriptor)
        return nil
    }

    /// Reads the handshake, which the server sends in one write, and returns the server version. Returns nil for an
    /// error packet or other data.
    static func version(from descriptor: Int32) -> String? {
        var bytes = [UInt8](repeating: 0, count: 512)
        let got = recv(descriptor, &bytes, bytes.count, 0)
        return got > 0 ? version(in: bytes[..<got]) : nil
    }

    /// The packet has a 3-byte length, a sequence number, protocol version 10 and the NUL-terminated server version.
    /// MariaDB before 11 prefixes the version with `5.5.5-` for old replicas.
    static func version(in packet: ArraySlice<UInt8>) -> String? {
        let payload = packet.dropFirst(4)
        guard payload.first == 10, let end = payload.firstIndex(of: 0) else { return nil }
        let version = String(decoding: payload.dropFirst()[..<end], as: UTF8.self)
        return version.hasPrefix("5.5.5-") ? String(version.dropFirst(6)) : version
    }
}
