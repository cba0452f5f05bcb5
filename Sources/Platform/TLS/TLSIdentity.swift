import COpenSSL
package import EventLoop

/// A private key and its certificate, as PEM.
package struct TLSIdentity: Sendable, Equatable {
    package let key: [UInt8]
    /// The leaf certificate, followed by its chain.
    package let certificates: [UInt8]

    package init(key: [UInt8], certificates: [UInt8]) {
        self.key = key
        self.certificates = certificates
    }

    func install(in context: OpaquePointer) throws(TransportError) {
        let chain = try Certificate.parseAll(in: certificates)
        guard let own = chain.first else { throw .openSSL("there is no certificate in it") }
        guard SSL_CTX_use_certificate(context, own.pointer) == 1 else {
            throw .openSSL("the certificate can't be used")
        }
        for next in chain.dropFirst() where ddb_add_to_chain(context, next.pointer) != 1 {
            throw .openSSL("an intermediate certificate can't be used")
        }
        let key = try privateKey()
        defer { EVP_PKEY_free(key) }
        guard SSL_CTX_use_PrivateKey(context, key) == 1 else {
            throw .openSSL("the key does not match the certificate")
        }
    }

    private func privateKey() throws(TransportError) -> OpaquePointer? {
        var found: OpaquePointer?
        // Refuse encrypted keys, because the node starts unattended and cannot prompt for a password.
        _ = try? PEM.readObjects(key) {
            found = found ?? PEM_read_bio_PrivateKey($0, nil, { _, _, _, _ in 0 }, nil)
            return false
        }
        guard let found else { throw TransportError("it contains no private key that can be read without a password") }
        return found
    }

    /// The period in which the leaf and its issuer are valid, in seconds from now. Clients ignore an expired
    /// cross-signed root further on.
    var validity: (start: Int, end: Int) {
        let chain: [Certificate] = Array(((try? Certificate.parseAll(in: certificates)) ?? []).prefix(2))
        return (chain.map(\.secondsUntilValidity).max() ?? 0, chain.map(\.secondsUntilExpiry).min() ?? -1)
    }

    // MARK: Generating certificates

    private static let validityDays = 3650

    package enum CertificateKind: Sendable {
        /// A server with these host names and addresses.
        case server([String])
        case client
        case authority
    }

    /// Creates a key and a self-signed certificate.
    package static func generate(_ name: String, _ kind: CertificateKind) throws(TransportError) -> TLSIdentity {
        let subject = X509_NAME_new()
        defer { X509_NAME_free(subject) }
        X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_UTF8, Array(name.utf8.prefix(64)), -1, -1, 0)
        // OpenSSL finds a trusted certificate by its subject, and tries only the first of several with the same one.
        if case .server = kind {
            X509_NAME_add_entry_by_txt(
                subject,
                "OU",
                MBSTRING_UTF8,
                String(UInt64.random(in: 0 ... .max), radix: 16),
                -1,
                -1,
                0
            )
        }
        return try generate(subject, kind, by: nil)
    }

    /// Creates a key and a certificate signed by this identity.
    /// - Parameter name: the DER-encoded subject name.
    func issueIdentity(_ name: [UInt8], _ kind: CertificateKind) throws(TransportError) -> TLSIdentity {
        let subject = name.withUnsafeBufferPointer { bytes -> OpaquePointer? in
            var start = bytes.baseAddress
            return d2i_X509_NAME(nil, &start, bytes.count)
        }
        guard subject != nil else { throw .openSSL("a certificate's name can't be read") }
        defer { X509_NAME_free(subject) }
        return try Self.generate(subject, kind, by: self)
    }

    private static func generate(_ subject: OpaquePointer?, _ kind: CertificateKind, by authority: TLSIdentity?)
        throws(TransportError) -> TLSIdentity
    {
        guard let key = ddb_make_key(), let made = X509_new() else { throw .openSSL("cannot generate a key") }
        let certificate = Certificate(made)
        defer { EVP_PKEY_free(key) }
        var serial: UInt64 = 0
        withUnsafeMutableBytes(of: &serial) { _ = RAND_bytes($0.baseAddress?.assumingMemoryBound(to: UInt8.self), 8) }
        X509_set_version(made, 2)
        ASN1_INTEGER_set_uint64(X509_get_serialNumber(made), serial >> 1)
        X509_gmtime_adj(X509_getm_notBefore(made), -86400)
        X509_gmtime_adj(X509_getm_notAfter(made), validityDays * 86400)
        X509_set_pubkey(made, key)
        X509_set_subject_name(made, subject)
        let issuer = try authority.map { (it) throws(TransportError) in
            (try Certificate.parseAll(in: it.certificates).first, try it.privateKey())
        }
        defer { if let issuer { EVP_PKEY_free(issuer.1) } }
        X509_set_issuer_name(made, issuer.map { X509_get_subject_name($0.0?.pointer) } ?? subject)
        var extensions = [(NID_subject_key_identifier, "hash")] + kind.extensions
        // Without this extension, a certificate whose subject equals its issuer would be treated as self-signed.
        if authority != nil { extensions.append((NID_authority_key_identifier, "keyid:always")) }
        for (number, text) in extensions { try addExtension(number, text, to: made, by: issuer?.0?.pointer ?? made) }
        guard X509_sign(made, issuer?.1 ?? key, EVP_sha256()) > 0 else { throw .openSSL("cannot sign the certificate") }
        return TLSIdentity(
            key: PEM.captureOutput { PEM_write_bio_PrivateKey($0, key, nil, nil, 0, nil, nil) },
            certificates: PEM.captureOutput { PEM_write_bio_X509($0, certificate.pointer) }
                + (authority?.certificates ?? [])
        )
    }

    private static func addExtension(
        _ number: Int32,
        _ text: String,
        to certificate: OpaquePointer,
        by issuer: OpaquePointer
    ) throws(TransportError) {
        guard let made = ddb_make_extension(issuer, certificate, number, text) else {
            throw .openSSL("invalid certificate extension \(text)")
        }
        defer { X509_EXTENSION_free(made) }
        X509_add_ext(certificate, made, -1)
    }
}

extension TLSIdentity.CertificateKind {
    /// The X.509 extensions, in OpenSSL's configuration syntax.
    fileprivate var extensions: [(Int32, String)] {
        switch self {
        case .authority: [(NID_basic_constraints, "critical,CA:TRUE")]
        case .client: []
        case .server(let hosts):
            [
                (
                    NID_subject_alt_name,
                    hosts.map {
                        $0.contains(":") || $0.allSatisfy { $0.isNumber || $0 == "." } ? "IP:\($0)" : "DNS:\($0)"
                    }.joined(separator: ",")
                )
            ]
        }
    }
}
