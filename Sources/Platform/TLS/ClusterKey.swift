import ByteCoding
import Digests

/// The TLS 1.3 pre-shared key (RFC 8446, 4.2.11) with which nodes prove that they know the cluster secret, without
/// certificates.
///
/// The handshake combines this key with an ephemeral key exchange, so a secret that leaks later does not decrypt
/// recorded traffic (forward secrecy). A man in the middle without the secret cannot complete the handshake.
package struct ClusterKey: Sendable, Equatable {
    /// The name by which the peer selects the key. It reveals no more about the secret than the handshake does.
    let pskIdentity: [UInt8]
    let key: [UInt8]

    package init(secret: [UInt8]) {
        self.init(
            key: Digests.hmacSHA256(key: secret, Array("ddbnode: key between nodes".utf8)),
            identityPrefix: "ddbnode "
        )
    }

    init(key: [UInt8], identityPrefix: String) {
        self.key = key
        pskIdentity = Array(
            (identityPrefix + Hex.encode(Array(Digests.hmacSHA256(key: key, Array("identity".utf8)).prefix(8)))).utf8
        )
    }
}
