import COpenSSL
import EventLoop

final class Certificate {
    let pointer: OpaquePointer

    /// Takes ownership of `pointer`.
    init(_ pointer: OpaquePointer) { self.pointer = pointer }

    deinit { X509_free(pointer) }

    /// Parses all certificates in a PEM text.
    static func parseAll(in text: [UInt8]) throws(TransportError) -> [Certificate] {
        var found: [Certificate] = []
        try PEM.readObjects(text) { reader in
            guard let next = PEM_read_bio_X509(reader, nil, nil, nil) else { return false }
            found.append(Certificate(next))
            return true
        }
        return found
    }

    var names: CertificateNames {
        CertificateNames(
            subject: Self.derBytes(of: X509_get_subject_name(pointer)),
            issuer: Self.derBytes(of: X509_get_issuer_name(pointer))
        )
    }

    /// The subject's common name, or nil unless there is exactly one.
    var commonName: String? {
        let name = X509_get_subject_name(pointer)
        let first = X509_NAME_get_index_by_NID(name, NID_commonName, -1)
        guard first >= 0, X509_NAME_get_index_by_NID(name, NID_commonName, first) < 0 else { return nil }
        var text: UnsafeMutablePointer<UInt8>?
        let count = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, first)))
        guard count >= 0, let text else { return nil }
        defer { CRYPTO_free(text, nil, 0) }
        return String(validating: UnsafeBufferPointer(start: text, count: Int(count)), as: UTF8.self)
    }

    private static func derBytes(of name: OpaquePointer?) -> [UInt8] {
        var start: UnsafePointer<UInt8>?
        var count = 0
        guard X509_NAME_get0_der(name, &start, &count) == 1, let start else { return [] }
        return Array(UnsafeBufferPointer(start: start, count: count))
    }

    /// The SHA-256 digest of the certificate.
    var fingerprint: [UInt8] {
        var digest = [UInt8](repeating: 0, count: 32)
        return X509_digest(pointer, EVP_sha256(), &digest, nil) == 1 ? digest : []
    }

    /// Negative if the certificate has expired.
    var secondsUntilExpiry: Int { Self.seconds(until: X509_get0_notAfter(pointer)) }
    /// Positive if the certificate is not valid yet.
    var secondsUntilValidity: Int { Self.seconds(until: X509_get0_notBefore(pointer)) }

    private static func seconds(until time: UnsafePointer<ASN1_TIME>?) -> Int {
        var days: Int32 = 0, seconds: Int32 = 0
        guard ASN1_TIME_diff(&days, &seconds, nil, time) == 1 else { return -1 }
        return Int(days) * 86400 + Int(seconds)
    }
}

enum PEM {
    /// Calls `next` with a BIO over `text` until it returns false, and returns the number of PEM objects read. Throws
    /// on a malformed object.
    @discardableResult
    static func readObjects(_ text: [UInt8], _ next: (OpaquePointer?) -> Bool) throws(TransportError) -> Int {
        let memory = BIO_new(BIO_s_mem())
        defer { BIO_free(memory) }
        BIO_write(memory, text, Int32(clamping: text.count))
        ERR_clear_error()
        var count = 0
        while next(memory) { count += 1 }
        let isOver = ddb_is_end_of_pem(ERR_peek_last_error()) == 1
        defer { ERR_clear_error() }
        guard isOver else { throw .openSSL("it is damaged") }
        return count
    }

    static func captureOutput(_ write: (OpaquePointer?) -> Int32) -> [UInt8] {
        let memory = BIO_new(BIO_s_mem())
        defer { BIO_free(memory) }
        guard write(memory) == 1 else { return [] }
        var bytes = [UInt8](repeating: 0, count: BIO_ctrl_pending(memory))
        BIO_read(memory, &bytes, Int32(bytes.count))
        return bytes
    }
}
