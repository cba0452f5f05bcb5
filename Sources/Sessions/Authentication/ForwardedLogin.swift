import Digests
import EventLoop
package import MariaDBConnector
package import MySQLProtocol

/// The credentials of a slave's client, as the slave sends them to the master.
package struct ForwardedLogin: Equatable, Sendable {
    package let account: DatabaseAccount
    /// An HMAC under the cluster's secret, which lets the master trust the client's address. Empty if there is no
    /// secret.
    private let signature: [UInt8]

    package init(_ account: DatabaseAccount, by secret: [UInt8]?) {
        self.account = account
        signature = secret.map { Self.signature(account, $0) } ?? []
    }

    private static func signature(_ account: DatabaseAccount, _ secret: [UInt8]) -> [UInt8] {
        Digests.hmacSHA256(key: secret, Array("ddbnode login ".utf8) + encode(of: account))
    }

    /// Whether the HMAC is valid under any of the secrets.
    func isSigned(by secrets: [[UInt8]]) -> Bool {
        secrets.contains { Digests.constantTimeEquals(signature, Self.signature(account, $0)) }
    }

    private static func encode(of account: DatabaseAccount) -> [UInt8] {
        var bytes: [UInt8] = [account.passwordHash == nil ? 0 : 1]
        for text in [
            Array(account.user.utf8), account.passwordHash ?? Array(account.password.utf8),
            Array((account.clientHost ?? "").utf8),
        ] {
            bytes.append(lengthEncoded: text)
        }
        guard let agreement = account.negotiatedTLS else { return bytes + [0] }
        bytes.append(agreement.certificate == nil ? 1 : 2)
        let names = agreement.certificate.map { [$0.subject, $0.issuer] } ?? []
        for text in [Array(agreement.version.utf8), Array(agreement.cipher.utf8)] + names {
            bytes.append(lengthEncoded: text)
        }
        return bytes
    }

    private static func readNegotiatedTLS(_ reader: inout PayloadReader) throws(TruncatedPayloadError) -> NegotiatedTLS?
    {
        let kind = try reader.integer(UInt8.self)
        guard kind > 0 else { return nil }
        let version = String(decoding: try reader.lengthEncodedString(), as: UTF8.self)
        let cipher = String(decoding: try reader.lengthEncodedString(), as: UTF8.self)
        guard kind > 1 else { return NegotiatedTLS(version: version, cipher: cipher, certificate: nil) }
        let names = CertificateNames(
            subject: [UInt8](try reader.lengthEncodedString()),
            issuer: [UInt8](try reader.lengthEncodedString())
        )
        return NegotiatedTLS(version: version, cipher: cipher, certificate: names)
    }

    package var encodedBytes: [UInt8] {
        var bytes: [UInt8] = []
        bytes.append(lengthEncoded: signature)
        return bytes + Self.encode(of: account)
    }

    package init(_ reader: inout PayloadReader) throws(TruncatedPayloadError) {
        signature = [UInt8](try reader.lengthEncodedString())
        let isHash = try reader.integer(UInt8.self) != 0
        let user = String(decoding: try reader.lengthEncodedString(), as: UTF8.self)
        let secret = [UInt8](try reader.lengthEncodedString())
        let name = String(decoding: try reader.lengthEncodedString(), as: UTF8.self)
        let host = name.isEmpty ? nil : name
        var account =
            isHash
            ? DatabaseAccount(user: user, passwordHash: secret, host: host)
            : DatabaseAccount(user: user, password: String(decoding: secret, as: UTF8.self), host: host)
        account.negotiatedTLS = try Self.readNegotiatedTLS(&reader)
        self.account = account
    }
}
