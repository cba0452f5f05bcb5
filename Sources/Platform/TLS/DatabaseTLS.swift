package import EventLoop
import Synchronization

/// TLS from the node to its private database, for accounts that require TLS. MariaDB checks an account's REQUIRE clause against the node's
/// connection, so that connection must have the same TLS properties as the client's connection to the node.
///
/// MariaDB checks a certificate's subject and issuer, so the node's own CA issues a certificate with the client's subject and issuer.
package final class DatabaseTLS: Sendable {
    private static let cachedContextsMax = 256

    private let authority: TLSIdentity
    private let isTrustedByServer: Bool
    /// The key and certificate of the MariaDB server.
    package let server: TLSIdentity
    private let contexts = Mutex<[NegotiatedTLS: TLSContext]>([:])

    /// - Parameter isTrustedByServer: whether MariaDB trusts the node's CA. If false, the node presents no client certificates.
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
