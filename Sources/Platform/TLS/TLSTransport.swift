import COpenSSL
import EventLoop
import Glibc
import NodeConfig

/// The TLS state of one connection. OpenSSL reads and writes memory buffers instead of the socket.
final class TLSTransport: Transport {
    private let context: TLSContext
    let ssl: OpaquePointer
    private(set) var isHandshakeComplete = false
    /// Whether the peer proved in the handshake that it knows the cluster secret.
    private(set) var isPeerClusterNode = false
    private(set) var negotiatedTLS: NegotiatedTLS?
    private(set) var preSharedKey: ClusterKey?
    private(set) var gatewayKey: GatewayKey?
    private var encryptedInput = UnsafeRawBufferPointer(start: nil, count: 0)
    private var encryptedOutput: [UInt8] = []
    /// A copy of the identity that outlives `offerPSKCallback`, because OpenSSL reads it after the callback returns.
    private var offeredPSKIdentity: UnsafeMutablePointer<UInt8>?

    init(_ context: TLSContext) throws(TransportError) {
        guard let ssl = SSL_new(context.pointer) else { throw .openSSL("cannot set up TLS for this connection") }
        self.context = context
        self.ssl = ssl
        guard let method = Self.bioMethod, let bio = BIO_new(method) else {
            throw .openSSL("cannot set up TLS for this connection")
        }
        BIO_set_data(bio, Unmanaged.passUnretained(self).toOpaque())
        BIO_set_init(bio, 1)
        SSL_set_bio(ssl, bio, bio)
        SSL_set_ex_data(ssl, 0, Unmanaged.passUnretained(self).toOpaque())
        if context.isServer { SSL_set_accept_state(ssl) } else { SSL_set_connect_state(ssl) }
    }

    deinit {
        SSL_free(ssl)
        offeredPSKIdentity?.deallocate()
    }

    // MARK: Transport

    func beginHandshake(into wire: inout [UInt8]) throws(TransportError) {
        try capturingOutput(into: &wire) { () throws(TransportError) in try continueHandshake() }
    }

    func decrypt(
        _ bytes: UnsafeRawBufferPointer,
        into room: UnsafeMutableRawBufferPointer,
        answering wire: inout [UInt8]
    ) throws(TransportError)
        -> DecryptedBytes
    {
        encryptedInput = bytes
        defer { encryptedInput = UnsafeRawBufferPointer(start: nil, count: 0) }
        return try capturingOutput(into: &wire) { () throws(TransportError) in
            if !isHandshakeComplete { try continueHandshake() }
            return isHandshakeComplete ? try read(into: room) : DecryptedBytes(count: 0, isLast: false)
        }
    }

    private func read(into room: UnsafeMutableRawBufferPointer) throws(TransportError) -> DecryptedBytes {
        var count = 0
        while count < room.count {
            Self.clearErrors()
            let new = SSL_read(ssl, room.baseAddress.map { $0 + count }, Int32(room.count - count))
            guard new <= 0 else {
                count += Int(new)
                if encryptedInput.isEmpty, SSL_has_pending(ssl) == 0 {
                    return DecryptedBytes(count: count, isLast: false)
                }
                continue
            }
            switch SSL_get_error(ssl, new) {
            case SSL_ERROR_WANT_READ: return DecryptedBytes(count: count, isLast: false)
            case SSL_ERROR_ZERO_RETURN: return DecryptedBytes(count: count, isLast: true)
            default: throw .openSSL("cannot decrypt the received TLS data")
            }
        }
        return DecryptedBytes(count: count, isLast: false)
    }

    /// Clears this thread's OpenSSL error queue, so that stale errors are not blamed on the next call. Checks for an
    /// empty queue first, which is much cheaper than clearing.
    private static func clearErrors() { if ERR_peek_last_error() != 0 { ERR_clear_error() } }

    func encrypt(_ bytes: [UInt8], into wire: inout [UInt8]) throws(TransportError) {
        try capturingOutput(into: &wire) { () throws(TransportError) in
            Self.clearErrors()
            var done = 0
            while done < bytes.count {
                let new = bytes.withUnsafeBytes {
                    SSL_write(ssl, $0.baseAddress.map { $0 + done }, Int32(clamping: bytes.count - done))
                }
                guard new > 0 else { throw .openSSL("cannot encrypt data for this connection") }
                done += Int(new)
            }
        }
    }

    func appendCloseNotify(into wire: inout [UInt8]) {
        guard isHandshakeComplete else { return }
        capturingOutput(into: &wire) { _ = SSL_shutdown(ssl) }
        ERR_clear_error()
    }

    /// Appends OpenSSL's output during `body` to `wire`.
    private func capturingOutput<Value, Problem: Error>(into wire: inout [UInt8], _ body: () throws(Problem) -> Value)
        throws(Problem) -> Value
    {
        swap(&encryptedOutput, &wire)
        defer { swap(&encryptedOutput, &wire) }
        return try body()
    }

    private func continueHandshake() throws(TransportError) {
        ERR_clear_error()
        let result = SSL_do_handshake(ssl)
        guard result == 1 else {
            guard SSL_get_error(ssl, result) != SSL_ERROR_WANT_READ else { return }
            let error = TransportError.openSSL("the TLS handshake failed")
            // OpenSSL reports "wrong version number" if the peer does not use TLS at all.
            throw context.isServer || !error.description.hasSuffix("wrong version number") ? error : .peerHasNoTLS
        }
        isPeerClusterNode = isPeerClusterNode && SSL_session_reused(ssl) == 1
        if SSL_session_reused(ssl) != 1 { gatewayKey = nil }
        guard context.isServer || context.preSharedKeys.isEmpty || isPeerClusterNode else {
            throw TransportError("the other side does not know this cluster's secret")
        }
        isHandshakeComplete = true
        let certificate = SSL_get1_peer_certificate(ssl).map(Certificate.init)
        negotiatedTLS = NegotiatedTLS(
            version: String(cString: SSL_get_version(ssl)),
            cipher: String(cString: SSL_CIPHER_get_name(SSL_get_current_cipher(ssl))),
            certificate: SSL_get_verify_result(ssl) == Int(X509_V_OK) ? certificate?.names : nil
        )
    }

    var gatewayKeyID: String? { isHandshakeComplete ? gatewayKey?.id : nil }

    var peerCommonName: String? {
        guard negotiatedTLS?.certificate != nil, let certificate = SSL_get1_peer_certificate(ssl).map(Certificate.init)
        else { return nil }
        return certificate.commonName
    }

    /// The `trustStoreDigest` of the context that last verified the peer's certificate.
    private lazy var verifiedTrustStoreDigest = context.trustStoreDigest

    /// Whether the context `new` would also accept the peer's certificate.
    func isTrusted(by new: TLSContext) -> Bool {
        guard new.trustStoreDigest != verifiedTrustStoreDigest else { return true }
        defer { ERR_clear_error() }
        guard let certificate = SSL_get1_peer_certificate(ssl).map(Certificate.init), let check = X509_STORE_CTX_new()
        else { return false }
        defer { X509_STORE_CTX_free(check) }
        guard
            X509_STORE_CTX_init(
                check,
                SSL_CTX_get_cert_store(new.pointer),
                certificate.pointer,
                SSL_get_peer_cert_chain(ssl)
            ) == 1,
            X509_STORE_CTX_set_default(check, "ssl_client") == 1, X509_verify_cert(check) == 1
        else { return false }
        verifiedTrustStoreDigest = new.trustStoreDigest
        return true
    }

    var peerCertificateHash: [UInt8]? { SSL_get1_peer_certificate(ssl).map { Certificate($0).fingerprint } }

    var localCertificateHash: [UInt8]? {
        guard let own = SSL_get_certificate(ssl) else { return nil }
        X509_up_ref(own)
        return Certificate(own).fingerprint
    }

    // MARK: Pre-shared keys

    private static func transport(of ssl: OpaquePointer?) -> TLSTransport? {
        SSL_get_ex_data(ssl, 0).map { Unmanaged<TLSTransport>.fromOpaque($0).takeUnretainedValue() }
    }

    /// TLS_AES_128_GCM_SHA256
    private static let pskCipherSuiteID: [UInt8] = [0x13, 0x01]

    /// Wraps the key in an SSL_SESSION, because OpenSSL treats a pre-shared key as a resumed session.
    private static func makePSKSession(_ ssl: OpaquePointer?, _ key: ClusterKey) -> OpaquePointer? {
        guard let session = SSL_SESSION_new(), let cipher = SSL_CIPHER_find(ssl, pskCipherSuiteID) else { return nil }
        guard SSL_SESSION_set1_master_key(session, key.key, key.key.count) == 1,
            SSL_SESSION_set_cipher(session, cipher) == 1,
            SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION) == 1, ddb_place(session) == 1
        else {
            SSL_SESSION_free(session)
            return nil
        }
        return session
    }

    static let offerPSKCallback: SSL_psk_use_session_cb_func = { ssl, digest, identity, count, session in
        guard let this = transport(of: ssl), let key = this.context.preSharedKeys.first else { return 1 }
        let kept = UnsafeMutablePointer<UInt8>.allocate(capacity: key.pskIdentity.count)
        kept.initialize(from: key.pskIdentity, count: key.pskIdentity.count)
        this.offeredPSKIdentity?.deallocate()
        this.offeredPSKIdentity = kept
        identity?.pointee = UnsafePointer(kept)
        count?.pointee = key.pskIdentity.count
        session?.pointee = TLSTransport.makePSKSession(ssl, key)
        this.isPeerClusterNode = true
        this.preSharedKey = key
        return session?.pointee == nil ? 0 : 1
    }

    static let findPSKCallback: SSL_psk_find_session_cb_func = { ssl, identity, count, session in
        session?.pointee = nil
        guard let this = transport(of: ssl) else { return 0 }
        // OpenSSL calls this callback for each key that the peer offers, until one is usable. Discard the result of any
        // earlier call.
        this.isPeerClusterNode = false
        this.preSharedKey = nil
        this.gatewayKey = nil
        let wanted = UnsafeBufferPointer(start: identity, count: count)
        guard let key = this.context.preSharedKeys.first(where: { $0.pskIdentity.elementsEqual(wanted) }) else {
            guard let key = GatewayKey(pskIdentity: Array(wanted), among: this.context.preSharedKeys) else { return 1 }
            session?.pointee = TLSTransport.makePSKSession(ssl, key.preSharedKey)
            if session?.pointee != nil { this.gatewayKey = key }
            return 1
        }
        session?.pointee = TLSTransport.makePSKSession(ssl, key)
        this.isPeerClusterNode = session?.pointee != nil
        this.preSharedKey = key
        return 1
    }

    // MARK: BIO callbacks

    private nonisolated(unsafe) static let bioMethod: OpaquePointer? = {
        let method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "ddbnode")
        BIO_meth_set_write(method) { bio, bytes, count in
            guard let this = BIO_get_data(bio), let bytes else { return -1 }
            Unmanaged<TLSTransport>.fromOpaque(this).takeUnretainedValue().encryptedOutput.append(
                contentsOf: UnsafeRawBufferPointer(start: bytes, count: Int(count))
            )
            return count
        }
        BIO_meth_set_read(method) { bio, room, count in
            guard let this = BIO_get_data(bio), let room else { return -1 }
            let taken = Unmanaged<TLSTransport>.fromOpaque(this).takeUnretainedValue().consumeInput(room, Int(count))
            ddb_set_lacks_input(bio, taken == 0 ? 1 : 0)
            return taken == 0 ? -1 : Int32(taken)
        }
        BIO_meth_set_ctrl(method) { _, command, _, _ in command == BIO_CTRL_FLUSH ? 1 : 0 }
        return method
    }()

    private func consumeInput(_ room: UnsafeMutablePointer<CChar>, _ count: Int) -> Int {
        let taken = min(count, encryptedInput.count)
        guard taken > 0, let start = encryptedInput.baseAddress else { return 0 }
        memcpy(room, start, taken)
        encryptedInput = UnsafeRawBufferPointer(rebasing: encryptedInput[taken...])
        return taken
    }
}
