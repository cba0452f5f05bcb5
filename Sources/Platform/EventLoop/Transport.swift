/// The TLS layer between a channel and its socket. A transport belongs to one loop at a time.
package protocol Transport: AnyObject {
    /// Whether the handshake is complete. Writes are buffered until then.
    var isHandshakeComplete: Bool { get }
    /// Whether the handshake authenticated the peer as a node of this cluster.
    var isPeerClusterNode: Bool { get }

    /// The ID of the gateway key with which the peer has authenticated, if any.
    var gatewayKeyID: String? { get }
    /// The negotiated parameters, or nil before the handshake completes.
    var negotiatedTLS: NegotiatedTLS? { get }
    /// The common name (CN) in the peer's certificate, or nil if the peer presented no valid certificate.
    var peerCommonName: String? { get }
    /// The SHA-256 hash of the local certificate, or nil if there is none.
    var localCertificateHash: [UInt8]? { get }

    /// The SHA-256 hash of the peer's certificate, which need not have been verified. Nil if the peer presented none.
    var peerCertificateHash: [UInt8]? { get }
    /// Appends the first handshake message to `wire`.
    func beginHandshake(into wire: inout [UInt8]) throws(TransportError)
    /// Decrypts received bytes into `room`, which must be one record larger than `bytes`. Appends any protocol response
    /// to `wire`.
    func decrypt(
        _ bytes: UnsafeRawBufferPointer,
        into room: UnsafeMutableRawBufferPointer,
        answering wire: inout [UInt8]
    ) throws(TransportError)
        -> DecryptedBytes
    func encrypt(_ bytes: [UInt8], into wire: inout [UInt8]) throws(TransportError)
    /// Appends the notification that no more data will be sent.
    func appendCloseNotify(into wire: inout [UInt8])
}

extension Transport {
    package var gatewayKeyID: String? { nil }
}

/// The negotiated TLS parameters of a connection, and the identity in the peer's certificate.
package struct NegotiatedTLS: Hashable, Sendable {
    /// OpenSSL's name for the protocol version, such as `TLSv1.3`.
    package let version: String
    /// The cipher suite, such as `TLS_AES_256_GCM_SHA384`.
    package let cipher: String
    /// The names in the peer's verified certificate, or nil if it presented none.
    package let certificate: CertificateNames?

    package init(version: String, cipher: String, certificate: CertificateNames?) {
        self.version = version
        self.cipher = cipher
        self.certificate = certificate
    }
}

/// The subject and issuer of a certificate, as encoded X.509 names.
package struct CertificateNames: Hashable, Sendable {
    package let subject: [UInt8]
    package let issuer: [UInt8]

    package init(subject: [UInt8], issuer: [UInt8]) {
        self.subject = subject
        self.issuer = issuer
    }
}

package struct DecryptedBytes: Equatable, Sendable {
    package let count: Int
    /// Whether the peer has signalled the end of its data.
    package let isEndOfStream: Bool

    package init(count: Int, isLast: Bool) {
        self.count = count
        self.isEndOfStream = isLast
    }
}

/// A TLS failure that makes the connection unusable.
package struct TransportError: Error, Equatable, Sendable, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}

/// A connected socket and its TLS state, in transit from one loop to another.
package struct Connection: @unchecked Sendable {
    package let descriptor: Int32
    /// Owned exclusively by this value.
    package let transport: (any Transport)?
    /// TLS records that have not been sent yet.
    let unsentTLSRecords: [UInt8]

    package init(_ descriptor: Int32, _ transport: (any Transport)? = nil, unsent: [UInt8] = []) {
        self.descriptor = descriptor
        self.transport = transport
        self.unsentTLSRecords = unsent
    }
}
