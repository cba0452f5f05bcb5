package import AdminAPI
import ByteCoding
package import ClusterModel
package import Digests

/// A credential with which new nodes fetch the cluster's secret from the node that issued it.
///
/// Both sides prove that they know the token's key, and never send it. The proofs cover the hash of the issuer's TLS
/// certificate, so a man in the middle, who has to present another one, fails. Source: RFC 5929, tls-server-end-point.
package struct JoinToken: Equatable, Sendable, CustomStringConvertible {
    package enum ParseError: Error, Equatable {
        case notAToken, damaged
        /// The token has the format of a later release.
        case laterFormat
    }

    package static let defaultLifetimeSeconds: Int = 86_400
    package static let lifetimeRange: ClosedRange<Int> = 1...30 * 86_400
    /// The ID of a gateway's key is that of its token, followed by eight random digits.
    package static let gatewayKeyIDLengths: Set<Int> = [12, 20]
    private static let format: String = "ddb1", gatewayFormat: String = "ddb2"

    package let clusterName: String
    package let issuer: NodeAddress
    /// Whether the token yields a gateway's key instead of the cluster's secret. The issuer does not rely on this.
    package let isForGateways: Bool
    let key: String

    package init(clusterName: String, issuer: NodeAddress, isForGateways: Bool = false) throws(Digests
        .RandomSourceError)
    {
        self.isForGateways = isForGateways
        self.clusterName = clusterName
        self.issuer = issuer
        key = try Digests.randomHex(16)
    }

    /// The name by which the token is listed and revoked. It is not secret.
    package var id: String { Self.id(ofKey: key) }
    static func id(ofKey key: String) -> String { Hex.encode(Array(Digests.sha256(Array(key.utf8)).prefix(6))) }

    /// The text has the form `ddb1:<cluster>:<host>:<port>:<key><checksum>`, and needs no quotes in a shell.
    package var description: String {
        let text = [isForGateways ? Self.gatewayFormat : Self.format, clusterName, issuer.host, "\(issuer.port)", key]
            .joined(separator: ":")
        return text + Hex.encode(Array(Digests.sha256(Array(text.utf8)).prefix(2)))
    }

    package init(_ text: String) throws(ParseError) {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        guard parts[0].hasPrefix("ddb"), Int(parts[0].dropFirst(3)) != nil else { throw .notAToken }
        isForGateways = parts[0] == Self.gatewayFormat
        guard isForGateways || parts[0] == Self.format else { throw .laterFormat }
        guard parts.count >= 5, let port = UInt16(parts[parts.count - 2]) else { throw .damaged }
        clusterName = String(parts[1])
        issuer = NodeAddress(host: parts[2..<parts.count - 2].joined(separator: ":"), port: port)
        key = String(parts[parts.count - 1].dropLast(4))
        guard description == text else { throw .damaged }
    }

    // MARK: Proofs

    package func request(nonce: String, certificateHash: [UInt8]) -> TokenProof {
        TokenProof(
            tokenID: id,
            nonce: nonce,
            proof: Self.proof(of: "joiner", key: key, nonce: nonce, certificateHash: certificateHash)
        )
    }

    package func isIssuerProof(_ proof: String, nonce: String, certificateHash: [UInt8]) -> Bool {
        Digests.constantTimeEquals(
            Array(proof.utf8),
            Array(Self.proof(of: "issuer", key: key, nonce: nonce, certificateHash: certificateHash).utf8)
        )
    }

    static func proof(of side: String, key: String, nonce: String, certificateHash: [UInt8]) -> String {
        Hex.encode(
            Digests.hmacSHA256(key: Array(key.utf8), Array("ddbnode join \(side) \(nonce) ".utf8) + certificateHash)
        )
    }
}
