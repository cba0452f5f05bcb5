import COpenSSL
import Digests
package import EventLoop

/// An OpenSSL context: the identity and verification settings shared by all connections of one kind.
///
/// It is immutable, so any event loop may use it. A reload creates a new context, and existing connections keep the old
/// one.
package final class TLSContext: @unchecked Sendable {
    package enum Version: String, Sendable, CaseIterable {
        case tls12 = "1.2"
        case tls13 = "1.3"

        fileprivate var openSSLVersionCode: Int32 { self == .tls12 ? TLS1_2_VERSION : TLS1_3_VERSION }
    }

    let pointer: OpaquePointer
    let isServer: Bool
    /// The pre-shared keys. The first one is offered on outgoing connections.
    let preSharedKeys: [ClusterKey]
    /// A digest of the CAs and CRLs that verify client certificates. Empty if no certificate is requested.
    private(set) var trustStoreDigest: [UInt8] = []

    private init(isServer: Bool, _ keys: [ClusterKey] = [], minimum: Version = .tls12) throws(TransportError) {
        guard let pointer = SSL_CTX_new(isServer ? TLS_server_method() : TLS_client_method()) else {
            throw .openSSL("cannot create a TLS context")
        }
        self.pointer = pointer
        self.isServer = isServer
        self.preSharedKeys = keys
        ddb_set_up(pointer, minimum.openSSLVersionCode)
        guard SSL_CTX_set_cipher_list(pointer, "ECDHE+AESGCM:ECDHE+CHACHA20") == 1 else {
            throw .openSSL("cannot set the ciphers")
        }
    }

    deinit { SSL_CTX_free(pointer) }

    package func makeTransport() throws(TransportError) -> any Transport { try TLSTransport(self) }

    // MARK: Factories

    /// Creates the context for outgoing connections to other nodes, which must know the secret.
    package static func forOutgoingToNodes(_ keys: [ClusterKey]) throws(TransportError) -> TLSContext {
        let context = try TLSContext(isServer: false, keys, minimum: .tls13)
        // The pre-shared key works only with these cipher suites.
        guard SSL_CTX_set_ciphersuites(context.pointer, "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256") == 1
        else {
            throw .openSSL("cannot set the ciphers")
        }
        SSL_CTX_set_psk_use_session_callback(context.pointer, TLSTransport.offerPSKCallback)
        return context
    }

    /// Creates the context for incoming connections: clients see the certificate, and nodes use one of `keys`. If
    /// `clients` is nil, only nodes can connect.
    package static func forIncoming(_ clients: ClientTLS?, _ keys: [ClusterKey]) throws(TransportError) -> TLSContext {
        let context = try TLSContext(isServer: true, keys, minimum: clients?.minimumVersion ?? .tls13)
        SSL_CTX_set_psk_find_session_callback(context.pointer, TLSTransport.findPSKCallback)
        SSL_CTX_set_num_tickets(context.pointer, 1)
        guard let clients else { return context }
        if let groups = clients.keyExchangeGroups { try context.restrict(groups: groups) }
        if let ciphers = clients.ciphers { try context.restrict(ciphers: ciphers) }
        try clients.identity.install(in: context.pointer)
        if let authorities = clients.caCertificates {
            try context.requestClientCertificates(for: authorities, clients.revocationLists)
        }
        return context
    }

    /// Creates the context for connecting to a server as a TLS client.
    /// - Parameters:
    ///   - identity: the client certificate to present, if any.
    ///   - authorities: the CAs that verify the server, as PEM. If nil, the server is not verified.
    ///   - host: the name or address that the server's certificate must contain.
    package static func forOutgoingToServer(
        identity: TLSIdentity? = nil,
        authorities: [UInt8]? = nil,
        host: String? = nil,
        ciphers: String? = nil,
        groups: String? = nil
    ) throws(TransportError) -> TLSContext {
        let context = try TLSContext(isServer: false)
        if let ciphers { try context.restrict(ciphers: ciphers) }
        if let groups { try context.restrict(groups: groups) }
        try identity?.install(in: context.pointer)
        guard let authorities else { return context }
        try context.addToTrustStore(authorities, nil)
        SSL_CTX_set_verify(context.pointer, SSL_VERIFY_PEER, nil)
        guard let host else { return context }
        let wanted = SSL_CTX_get0_param(context.pointer)
        guard X509_VERIFY_PARAM_set1_ip_asc(wanted, host) == 1 || X509_VERIFY_PARAM_set1_host(wanted, host, 0) == 1
        else {
            throw .openSSL("cannot verify certificates against the host \(host)")
        }
        ERR_clear_error()
        return context
    }

    // MARK: Configuration

    /// Sets the allowed ciphers. OpenSSL has separate lists for TLS 1.3 (names that start with `TLS_`) and TLS 1.2. A
    /// context that accepts nodes always keeps the suite that the pre-shared key needs.
    private func restrict(ciphers: String) throws(TransportError) {
        let names = ciphers.split(separator: ":")
        let new = names.filter { $0.hasPrefix("TLS_") }
        let old = names.filter { !$0.hasPrefix("TLS_") }
        if !new.isEmpty {
            let kept = isServer && !preSharedKeys.isEmpty ? ["TLS_AES_128_GCM_SHA256"] : []
            guard SSL_CTX_set_ciphersuites(pointer, (new.map(String.init) + kept).joined(separator: ":")) == 1 else {
                throw .openSSL("no supported cipher in \(ciphers)")
            }
        }
        if !old.isEmpty, SSL_CTX_set_cipher_list(pointer, old.joined(separator: ":")) != 1 {
            throw .openSSL("no supported cipher in \(ciphers)")
        }
    }

    private func restrict(groups: String) throws(TransportError) {
        guard ddb_set_groups(pointer, groups) == 1 else {
            throw .openSSL("OpenSSL does not know all of the groups \(groups)")
        }
    }

    private func requestClientCertificates(for authorities: [UInt8], _ revocations: [UInt8]?) throws(TransportError) {
        for authority in try addToTrustStore(authorities, revocations) {
            SSL_CTX_add_client_CA(pointer, authority.pointer)
        }
        trustStoreDigest = Digests.hmacSHA256(key: authorities, revocations ?? [0])
        // A client certificate is optional, but one that is presented must be valid.
        SSL_CTX_set_verify(pointer, SSL_VERIFY_PEER, nil)
    }

    @discardableResult
    private func addToTrustStore(_ authorities: [UInt8], _ revocations: [UInt8]?) throws(TransportError)
        -> [Certificate]
    {
        let store = SSL_CTX_get_cert_store(pointer)
        let certificates = try Certificate.parseAll(in: authorities)
        guard !certificates.isEmpty else { throw .openSSL("there is no certificate in it") }
        for certificate in certificates where X509_STORE_add_cert(store, certificate.pointer) != 1 {
            throw .openSSL("a certificate can't be used")
        }
        // Any listed certificate can be a trust anchor, even without its root.
        var flags = UInt(X509_V_FLAG_PARTIAL_CHAIN)
        if let revocations {
            let count = try PEM.readObjects(revocations) { reader in
                guard let list = PEM_read_bio_X509_CRL(reader, nil, nil, nil) else { return false }
                defer { X509_CRL_free(list) }
                return X509_STORE_add_crl(store, list) == 1
            }
            guard count > 0 else { throw .openSSL("it contains no certificate revocation list") }
            // Check the whole chain up to the root, because a CA can be revoked too.
            flags = UInt(X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL)
        }
        X509_STORE_set_flags(store, flags)
        return certificates
    }
}

extension TransportError {
    static let peerHasNoTLS = TransportError(
        "the other side speaks no TLS: upgrade it, or set tls.nodes to \"prefer\" until it is upgraded"
    )

    /// Creates an error that includes OpenSSL's reason, and clears OpenSSL's error queue.
    static func openSSL(_ what: String) -> TransportError {
        let code = ERR_get_error()
        ERR_clear_error()
        guard code != 0, let reason = ERR_reason_error_string(code) else { return TransportError(what) }
        return TransportError("\(what): \(String(cString: reason))")
    }
}
