import EventLoop
package import TLS

/// The TLS settings for a console's connection to a node.
package struct ConsoleTLS: Sendable {
    /// The PEM CA certificates that verify the node's certificate, which must match the host name. If nil, the node is
    /// not authenticated.
    package var caCertificates: [UInt8]?
    /// The client certificate and key, if any.
    package var identity: TLSIdentity?
    /// The cluster secret, which authenticates both sides without certificates.
    package var clusterSecret: [UInt8]?

    package init() {}

    func makeTransport(to host: String) throws(TransportError) -> any Transport {
        if let clusterSecret {
            return try TLSContext.forOutgoingToNodes([ClusterKey(secret: clusterSecret)]).makeTransport()
        }
        return try TLSContext.forOutgoingToServer(
            identity: identity,
            authorities: caCertificates,
            host: caCertificates == nil ? nil : host
        )
        .makeTransport()
    }
}
