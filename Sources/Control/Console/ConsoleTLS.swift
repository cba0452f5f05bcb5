import EventLoop
package import TLS

/// How a console reaches a node by TLS.
package struct ConsoleTLS: Sendable {
    /// Certificates that vouch for the node's, as PEM, which must name the host that is asked for; nil: it is encrypted, whoever is there.
    package var authorities: [UInt8]?
    /// Who this side is; nil: it shows nothing.
    package var identity: TLSIdentity?
    /// The cluster's, by which both sides know each other, without certificates.
    package var secret: [UInt8]?

    package init() {}

    func transport(to host: String) throws(TransportError) -> any Transport {
        if let secret { return try TLSContext.toNodes([ClusterKey(secret: secret)]).transport() }
        return try TLSContext.toServer(identity: identity, authorities: authorities, host: authorities == nil ? nil : host).transport()
    }
}
