package import EventLoop
import Synchronization

/// TLS from the node to its private database, for accounts that require TLS. The server sees only the node's connection, so that connection
/// must meet the account's requirements in the same way as the client's.
///
/// The server checks a certificate's subject and issuer, so the node issues one with the client's names from its own CA.
package final class DatabaseTLS: Sendable {
    private static let cachedContextsMax = 256

    private let authority: TLSIdentity
    private let isTrustedByServer: Bool
    /// The server's key and certificate.
    package let server: TLSIdentity
    private let contexts = Mutex<[NegotiatedTLS: TLSContext]>([:])

    /// - Parameter isBelieved: whether the server trusts the node's CA. Otherwise it would refuse the certificates, so none is presented.
    package init(isTrustedByServer: Bool) throws(TransportError) {
        self.isTrustedByServer = isTrustedByServer
        authority = try TLSIdentity.make("ddbnode", .authority)
        server = try TLSIdentity.make("ddbnode database", .server(["localhost"]))
    }

    /// The CA certificates that the server must trust, as PEM.
    package var authorities: [UInt8] { authority.certificates }

    /// Returns a transport that mirrors the TLS parameters that a client negotiated with the node.
    package func transport(like client: NegotiatedTLS) throws(TransportError) -> any Transport {
        if let known = contexts.withLock({ $0[client] }) { return try known.transport() }
        let identity = try (isTrustedByServer ? client.certificate : nil).map { (names) throws(TransportError) in
            try authority.issue(names.issuer, .authority).issue(names.subject, .client)
        }
        let new = try TLSContext.toServer(identity: identity, ciphers: client.version == "TLSv1.3" ? client.cipher : nil)
        contexts.withLock {
            if $0.count >= Self.cachedContextsMax { $0 = [:] }
            $0[client] = new
        }
        return try new.transport()
    }
}
