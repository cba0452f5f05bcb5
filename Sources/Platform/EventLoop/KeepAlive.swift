import Glibc

/// TCP keepalive and timeout settings for a socket.
package struct KeepAlive: Sendable {
    /// The idle time before the first probe, and the interval between probes, in seconds.
    let idleS, everyS: Int32
    /// The number of unanswered probes after which the connection is dropped.
    let probesMax: Int32
    /// The maximum time that sent data may remain unacknowledged. 0 uses the system default.
    let unacknowledgedMs: Int32

    /// For outgoing connections, on which a caller is waiting for a response.
    package static let toServer = KeepAlive(idleS: 10, everyS: 5, probesMax: 3, unacknowledgedMs: 30_000)
    static let toClient = KeepAlive(idleS: 60, everyS: 5, probesMax: 3, unacknowledgedMs: 0)
    /// Probes early, because a peer that has stopped sending may already be gone.
    static let toSuspectPeer = KeepAlive(idleS: 5, everyS: 5, probesMax: 3, unacknowledgedMs: 0)

    /// Applies the settings immediately, even to a connected socket. Options that the kernel rejects remain unchanged.
    package func set(on descriptor: Int32) {
        Self.set(descriptor, SOL_SOCKET, SO_KEEPALIVE, 1)
        let tcp = Int32(IPPROTO_TCP)
        Self.set(descriptor, tcp, TCP_KEEPIDLE, idleS)
        Self.set(descriptor, tcp, TCP_KEEPINTVL, everyS)
        Self.set(descriptor, tcp, TCP_KEEPCNT, probesMax)
        if unacknowledgedMs > 0 { Self.set(descriptor, tcp, TCP_USER_TIMEOUT, unacknowledgedMs) }
    }

    private static func set(_ descriptor: Int32, _ level: Int32, _ name: Int32, _ value: Int32) {
        var value = value
        setsockopt(descriptor, level, name, &value, socklen_t(MemoryLayout<Int32>.size))
    }
}
