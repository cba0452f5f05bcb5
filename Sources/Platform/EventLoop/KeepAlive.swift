import Glibc

/// TCP keepalive and timeout settings for a socket.
package struct KeepAlive: Sendable {
    /// The idle time before the first probe, and the interval between probes, in seconds.
    let idleSeconds, probeIntervalSeconds: Int32
    /// The number of unanswered probes after which the connection is dropped.
    let probesMax: Int32
    /// The maximum time that sent data may remain unacknowledged. 0 uses the system default.
    let unacknowledgedTimeoutMs: Int32

    /// For outgoing connections, on which a caller is waiting for a response.
    package static let forOutgoing = KeepAlive(
        idleSeconds: 10,
        probeIntervalSeconds: 5,
        probesMax: 3,
        unacknowledgedTimeoutMs: 30_000
    )
    static let forIncoming = KeepAlive(
        idleSeconds: 60,
        probeIntervalSeconds: 5,
        probesMax: 3,
        unacknowledgedTimeoutMs: 0
    )
    /// Probes early, because a peer that has stopped sending may already be gone.
    static let forHalfClosedPeer = KeepAlive(
        idleSeconds: 5,
        probeIntervalSeconds: 5,
        probesMax: 3,
        unacknowledgedTimeoutMs: 0
    )

    /// Applies the settings immediately, even to a connected socket. Options that the kernel rejects remain unchanged.
    package func set(on descriptor: Int32) {
        Self.set(descriptor, SOL_SOCKET, SO_KEEPALIVE, 1)
        let tcp = Int32(IPPROTO_TCP)
        Self.set(descriptor, tcp, TCP_KEEPIDLE, idleSeconds)
        Self.set(descriptor, tcp, TCP_KEEPINTVL, probeIntervalSeconds)
        Self.set(descriptor, tcp, TCP_KEEPCNT, probesMax)
        if unacknowledgedTimeoutMs > 0 { Self.set(descriptor, tcp, TCP_USER_TIMEOUT, unacknowledgedTimeoutMs) }
    }

    private static func set(_ descriptor: Int32, _ level: Int32, _ name: Int32, _ value: Int32) {
        var value = value
        setsockopt(descriptor, level, name, &value, socklen_t(MemoryLayout<Int32>.size))
    }
}
