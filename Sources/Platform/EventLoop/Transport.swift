/// What stands between the bytes of a channel and those of its socket: TLS. It belongs to one loop at a time.
package protocol Transport: AnyObject {
    /// Both sides have agreed: what is written goes out. Until then it waits.
    var isReady: Bool { get }
    /// The other side has shown by it that it is a node of this cluster.
    var isNode: Bool { get }

    /// What both sides agreed on; nil until then.
    var agreement: TransportAgreement? { get }
    /// Whom the other side's certificate names (CN); nil where it showed none that was found good.
    var commonName: String? { get }
    /// SHA-256 of this side's certificate; nil where it shows none.
    var fingerprint: [UInt8]? { get }

    /// What this side has to say first.
    func begin(into wire: inout [UInt8]) throws(TransportError)
    /// Bytes came from the other side: what they hold is put into `room`, which is larger than they are by a record; `wire` gets what is to be answered.
    func open(_ bytes: UnsafeRawBufferPointer, into room: UnsafeMutableRawBufferPointer, answering wire: inout [UInt8]) throws(TransportError)
        -> OpenedBytes
    func seal(_ bytes: [UInt8], into wire: inout [UInt8]) throws(TransportError)
    /// Nothing more will be sent.
    func end(into wire: inout [UInt8])
}

/// How a connection is encrypted, and who the other side is by its certificate.
package struct TransportAgreement: Hashable, Sendable {
    /// As OpenSSL names it: `TLSv1.3`.
    package let version: String
    /// `TLS_AES_256_GCM_SHA384`
    package let cipher: String
    /// Nil: it showed none. One that is there was found good.
    package let certificate: CertificateNames?

    package init(version: String, cipher: String, certificate: CertificateNames?) {
        (self.version, self.cipher, self.certificate) = (version, cipher, certificate)
    }
}

/// Of whom a certificate is, and who vouches for that; as X.509 encodes names.
package struct CertificateNames: Hashable, Sendable {
    package let subject: [UInt8]
    package let issuer: [UInt8]

    package init(subject: [UInt8], issuer: [UInt8]) { (self.subject, self.issuer) = (subject, issuer) }
}

package struct OpenedBytes: Equatable, Sendable {
    package let count: Int
    /// The other side will send no more.
    package let isLast: Bool

    package init(count: Int, isLast: Bool) { (self.count, self.isLast) = (count, isLast) }
}

/// Why the two sides can't talk.
package struct TransportError: Error, Equatable, Sendable, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}

/// A connected socket on its way from one loop to another, with what was agreed on it.
package struct Connection: @unchecked Sendable {
    package let descriptor: Int32
    /// Nobody else has it.
    package let transport: (any Transport)?
    /// What the transport has to say, and could not yet.
    let unsent: [UInt8]

    package init(_ descriptor: Int32, _ transport: (any Transport)? = nil, unsent: [UInt8] = []) {
        (self.descriptor, self.transport, self.unsent) = (descriptor, transport, unsent)
    }
}
