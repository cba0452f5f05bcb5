import ByteCoding
import Digests

/// The TLS pre-shared key of a gateway. Nodes derive it from the cluster's secret and the key's ID, so they store
/// nothing for a gateway.
package struct GatewayKey: Sendable, Equatable {
    private static let format: String = "ddbkey1"
    private static let identityPrefix: String = "ddbnode gateway "
    private static let idLengthMax: Int = 64

    /// The hexadecimal name by which the key is listed and revoked. It is not secret.
    package let id: String
    private let digits: String

    package init(id: String, secret: [UInt8]) { self.init(id: id, ClusterKey(secret: secret)) }

    private init(id: String, _ clusterKey: ClusterKey) {
        self.id = id
        digits = Hex.encode(Digests.hmacSHA256(key: clusterKey.key, Array((Self.identityPrefix + id).utf8)))
    }

    /// Returns nil if the text is not that of a key.
    package init?(text: some StringProtocol) {
        let parts: [String] = text.split(separator: ":").map { String($0) }
        guard parts.count == 3, parts[0] == Self.format, Self.isID(parts[1]), parts[2].count == 64, Self.isID(parts[2])
        else { return nil }
        id = parts[1]
        digits = parts[2]
    }

    /// Returns the key that a gateway has named in its handshake, if one of the cluster's keys yields it.
    init?(pskIdentity: [UInt8], among clusterKeys: [ClusterKey]) {
        guard pskIdentity.starts(with: Self.identityPrefix.utf8) else { return nil }
        let id: String = String(
            decoding: pskIdentity.dropFirst(Self.identityPrefix.utf8.count).prefix { $0 != UInt8(ascii: " ") },
            as: UTF8.self
        )
        guard Self.isID(id),
            let key = clusterKeys.map({ GatewayKey(id: id, $0) }).first(where: {
                $0.preSharedKey.pskIdentity == pskIdentity
            })
        else { return nil }
        self = key
    }

    private static func isID(_ text: String) -> Bool {
        (1...idLengthMax).contains(text.utf8.count) && text.allSatisfy { $0.isASCII && $0.isHexDigit }
    }

    /// The form in which a gateway stores the key.
    package var text: String { "\(Self.format):\(id):\(digits)" }

    var preSharedKey: ClusterKey {
        ClusterKey(key: Digests.sha256(Array(digits.utf8)), identityPrefix: Self.identityPrefix + id + " ")
    }
}
