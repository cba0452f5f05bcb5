import COpenSSL
import Digests
package import EventLoop

/// What all connections of a kind have in common: who this side is, and what it takes from the other.
///
/// Immutable, so that any loop may use it; what is loaded anew is a new one, and connections that are there keep theirs.
package final class TLSContext: @unchecked Sendable {
    package enum Version: String, Sendable, CaseIterable {
        case tls12 = "1.2"
        case tls13 = "1.3"

        fileprivate var number: Int32 { self == .tls12 ? TLS1_2_VERSION : TLS1_3_VERSION }
    }

    let pointer: OpaquePointer
    let isServer: Bool
    /// The first is the one by which this side begins.
    let keys: [ClusterKey]
    /// A digest of what clients' certificates are judged by; empty: none is asked for.
    private(set) var trusted: [UInt8] = []

    private init(isServer: Bool, _ keys: [ClusterKey] = [], minimum: Version = .tls12) throws(TransportError) {
        guard let pointer = SSL_CTX_new(isServer ? TLS_server_method() : TLS_client_method()) else { throw .openSSL("no TLS") }
        self.pointer = pointer
        self.isServer = isServer
        self.keys = keys
        ddb_set_up(pointer, minimum.number)
        guard SSL_CTX_set_cipher_list(pointer, "ECDHE+AESGCM:ECDHE+CHACHA20") == 1 else { throw .openSSL("no ciphers") }
    }

    deinit { SSL_CTX_free(pointer) }

    /// For one connection.
    package func transport() throws(TransportError) -> any Transport { try TLSTransport(self) }

    // MARK: Kinds

    /// Nodes among themselves, of which this one begins: who does not know the secret is no node.
    package static func toNodes(_ keys: [ClusterKey]) throws(TransportError) -> TLSContext {
        let context = try TLSContext(isServer: false, keys, minimum: .tls13)
        // A key that both sides have goes with one of these.
        guard SSL_CTX_set_ciphersuites(context.pointer, "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256") == 1 else {
            throw .openSSL("no ciphers")
        }
        SSL_CTX_set_psk_use_session_callback(context.pointer, TLSTransport.offerKey)
        return context
    }

    /// Whoever comes: clients, which see the certificate, and nodes, which know one of the keys. Without `clients` nodes alone.
    package static func forComers(_ clients: ClientTLS?, _ keys: [ClusterKey]) throws(TransportError) -> TLSContext {
        let context = try TLSContext(isServer: true, keys, minimum: clients?.minimum ?? .tls13)
        SSL_CTX_set_psk_find_session_callback(context.pointer, TLSTransport.findKey)
        SSL_CTX_set_num_tickets(context.pointer, 1)
        guard let clients else { return context }
        if let groups = clients.groups { try context.take(groups: groups) }
        if let ciphers = clients.ciphers { try context.take(ciphers) }
        try clients.identity.use(in: context.pointer)
        if let authorities = clients.authorities { try context.ask(for: authorities, clients.revocations) }
        return context
    }

    /// A server that this side is a client of.
    /// - Parameters:
    ///   - identity: who this side is; nil: it shows nothing.
    ///   - authorities: what vouches for the server, as PEM; nil: whoever it is.
    ///   - host: whom the server's certificate must name; a name or an address.
    package static func toServer(
        identity: TLSIdentity? = nil, authorities: [UInt8]? = nil, host: String? = nil, ciphers: String? = nil, groups: String? = nil
    ) throws(TransportError) -> TLSContext {
        let context = try TLSContext(isServer: false)
        if let ciphers { try context.take(ciphers) }
        if let groups { try context.take(groups: groups) }
        try identity?.use(in: context.pointer)
        guard let authorities else { return context }
        try context.trust(authorities, nil)
        SSL_CTX_set_verify(context.pointer, SSL_VERIFY_PEER, nil)
        guard let host else { return context }
        let wanted = SSL_CTX_get0_param(context.pointer)
        guard X509_VERIFY_PARAM_set1_ip_asc(wanted, host) == 1 || X509_VERIFY_PARAM_set1_host(wanted, host, 0) == 1 else {
            throw .openSSL("\(host) can't be looked for in a certificate")
        }
        ERR_clear_error()
        return context
    }

    // MARK: Parts

    /// Those of TLS 1.3 have other names, and a list of their own, in which the nodes' stays.
    private func take(_ ciphers: String) throws(TransportError) {
        let names = ciphers.split(separator: ":")
        let (new, old) = (names.filter { $0.hasPrefix("TLS_") }, names.filter { !$0.hasPrefix("TLS_") })
        if !new.isEmpty {
            let kept = isServer && !keys.isEmpty ? ["TLS_AES_128_GCM_SHA256"] : []
            guard SSL_CTX_set_ciphersuites(pointer, (new.map(String.init) + kept).joined(separator: ":")) == 1 else {
                throw .openSSL("no cipher among \(ciphers)")
            }
        }
        if !old.isEmpty, SSL_CTX_set_cipher_list(pointer, old.joined(separator: ":")) != 1 { throw .openSSL("no cipher among \(ciphers)") }
    }

    private func take(groups: String) throws(TransportError) {
        guard ddb_set_groups(pointer, groups) == 1 else { throw .openSSL("OpenSSL does not know all of the groups \(groups)") }
    }

    private func ask(for authorities: [UInt8], _ revocations: [UInt8]?) throws(TransportError) {
        for authority in try trust(authorities, revocations) { SSL_CTX_add_client_CA(pointer, authority.pointer) }
        trusted = Digests.hmacSHA256(key: authorities, revocations ?? [0])
        // None is needed; one that is shown must be good.
        SSL_CTX_set_verify(pointer, SSL_VERIFY_PEER, nil)
    }

    @discardableResult
    private func trust(_ authorities: [UInt8], _ revocations: [UInt8]?) throws(TransportError) -> [Certificate] {
        let store = SSL_CTX_get_cert_store(pointer)
        let certificates = try Certificate.all(in: authorities)
        guard !certificates.isEmpty else { throw .openSSL("there is no certificate in it") }
        for certificate in certificates where X509_STORE_add_cert(store, certificate.pointer) != 1 { throw .openSSL("a certificate can't be used") }
        // A certificate that nobody else vouches for may stand for itself.
        var flags = UInt(X509_V_FLAG_PARTIAL_CHAIN)
        if let revocations {
            let count = try PEM.read(revocations) { reader in
                guard let list = PEM_read_bio_X509_CRL(reader, nil, nil, nil) else { return false }
                defer { X509_CRL_free(list) }
                return X509_STORE_add_crl(store, list) == 1
            }
            guard count > 0 else { throw .openSSL("there is no list of revoked certificates in it") }
            // Up to a root: an authority may be revoked, too.
            flags = UInt(X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL)
        }
        X509_STORE_set_flags(store, flags)
        return certificates
    }
}

extension TransportError {
    static let speaksNone = TransportError("the other side speaks no TLS: upgrade it, or set tls.nodes to \"prefer\" until it is upgraded")

    /// With the reason that OpenSSL gives, which is then forgotten.
    static func openSSL(_ what: String) -> TransportError {
        let code = ERR_get_error()
        ERR_clear_error()
        guard code != 0, let reason = ERR_reason_error_string(code) else { return TransportError(what) }
        return TransportError("\(what): \(String(cString: reason))")
    }
}
