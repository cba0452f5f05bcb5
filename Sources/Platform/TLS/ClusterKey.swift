import Digests

/// What nodes prove to each other by TLS itself, without certificates: that they know the cluster's secret.
///
/// A key of TLS 1.3 that both sides have beforehand (RFC 8446, 4.2.11), together with a fresh exchange: who sits in the middle without the secret can't
/// finish the handshake, and who learns the secret later can't read what was recorded.
package struct ClusterKey: Sendable, Equatable {
    /// By which the other side finds it among its own; it tells nothing of the secret that the handshake itself would not.
    let identity: [UInt8]
    let key: [UInt8]

    package init(secret: [UInt8]) {
        key = Digests.hmacSHA256(key: secret, Array("ddbnode: key between nodes".utf8))
        identity = Array("ddbnode \(Digests.hex(Array(Digests.hmacSHA256(key: key, Array("identity".utf8)).prefix(8))))".utf8)
    }
}
