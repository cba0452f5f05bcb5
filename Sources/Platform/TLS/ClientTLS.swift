/// How clients are let in by TLS: what they are shown, and what is asked of them.
package struct ClientTLS: Sendable, Equatable {
    package var identity: TLSIdentity
    /// Certificates that vouch for those of clients, as PEM; nil: clients are asked for none.
    package var authorities: [UInt8]?
    /// Lists of certificates that are taken back, as PEM: one of each authority.
    package var revocations: [UInt8]?
    package var minimum = TLSContext.Version.tls12
    /// OpenSSL's names with `:` between them; nil: its own choice, without what is weak.
    package var ciphers: String?
    /// For the key exchange, likewise; nil: those of the system.
    package var groups: String?
    /// Who comes without TLS is refused.
    package var isRequired = false

    package init(identity: TLSIdentity) { self.identity = identity }
}
