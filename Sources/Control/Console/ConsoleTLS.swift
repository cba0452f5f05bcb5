import EventLoop
package import TLS

/// The TLS settings for a console's connection to a node.
package struct ConsoleTLS: Sendable {
    /// The PEM CA certificates that verify the node's certificate, which must match the host name. If nil, the node is not authenticated.
    package var authorities: [UInt8]?
    /// The client certificate and key, if any.
    package var identity: TLSIdentity?
    /// The cluster secret, which authenticates both sides without certificates.
    package var secret: [UInt8]?

    package init() {}

    func transport(to host: String) throws(TransportError) -> any Transport {
        if let secret { return try TLSContext.toNodes([ClusterKey(secret: secret)]).transport() }
        return try TLSContext.toServer(identity: identity, authorities: authorities, host: authorities == nil ? nil : host).transport()
    }
}
