/// The TLS settings for client connections.
package struct ClientTLS: Sendable, Equatable {
    package var identity: TLSIdentity
    /// The CA certificates for verifying clients, as PEM. If nil, no client certificate is requested.
    package var caCertificates: [UInt8]?
    /// The certificate revocation lists as PEM, one for each CA.
    package var revocationLists: [UInt8]?
    package var minimumVersion = TLSContext.Version.tls12
    /// OpenSSL cipher names separated by `:`, or nil for the default set of strong ciphers.
    package var ciphers: String?
    /// Key exchange groups separated by `:`, or nil for the system default.
    package var keyExchangeGroups: String?
    /// Whether clients without TLS are refused.
    package var isRequired = false

    package init(identity: TLSIdentity) { self.identity = identity }
}
