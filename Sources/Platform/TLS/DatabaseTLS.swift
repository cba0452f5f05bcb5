package import EventLoop
import Synchronization

/// TLS from the node to its private database, for accounts that require TLS. MariaDB checks an account's REQUIRE clause
/// against the node's connection, so that connection must have the same TLS properties as the client's connection to
/// the node.
///
/// MariaDB checks a certificate's subject and issuer, so the node's own CA issues a certificate with the client's
/// subject and issuer.
package final class DatabaseTLS: Sendable {
    private static let cachedContextsMax = 256

    private let caIdentity: TLSIdentity
    private let isTrustedByServer: Bool
    /// The key and certificate of the MariaDB server.
    package let serverIdentity: TLSIdentity
    private let cachedContexts = Mutex<[NegotiatedTLS: TLSContext]>([:])

    /// - Parameter isTrustedByServer: whether MariaDB trusts the node's CA. If false, the node presents no client
    ///   certificates.
    package init(isTrustedByServer: Bool) throws(TransportError) {
        self.isTrustedByServer = isTrustedByServer
        caIdentity = try TLSIdentity.generate("ddbnode", .authority)
        serverIdentity = try TLSIdentity.generate("ddbnode database", .server(["localhost"]))
    }

    /// The CA certificates that the server must trust, as PEM.
    package var caCertificates: [UInt8] { caIdentity.certificates }

    /// Returns a transport that mirrors the TLS parameters that a client negotiated with the node.
    package func transport(like client: NegotiatedTLS) throws(TransportError) -> any Transport {
        if let known = cachedContexts.withLock({ $0[client] }) { return try known.makeTransport() }
        let identity = try (isTrustedByServer ? client.certificate : nil).map { (names) throws(TransportError) in
            try caIdentity.issueIdentity(names.issuer, .authority).issueIdentity(names.subject, .client)
        }
        let new = try TLSContext.forOutgoingToServer(
            identity: identity,
            ciphers: client.version == "TLSv1.3" ? client.cipher : nil
        )
        cachedContexts.withLock {
            if $0.count >= Self.cachedContextsMax { $0 = [:] }
            $0[client] = new
        }
        return try new.makeTransport()
    }
}
