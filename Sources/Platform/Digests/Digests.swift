import ByteCoding
import COpenSSL
import CZlib

/// Checksums, keyed digests and randomness, all from OpenSSL and zlib.
package enum Digests {
    /// The system's random source failed, so no secret can be generated.
    package struct RandomSourceError: Error, CustomStringConvertible {
        package var description: String { "OpenSSL has no random numbers: the system's random source is not readable" }
    }

    /// Returns `count` cryptographically secure random bytes.
    package static func randomBytes(_ count: Int) throws(RandomSourceError) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        guard RAND_bytes(&bytes, Int32(count)) == 1 else { throw RandomSourceError() }
        return bytes
    }

    /// Returns `count` random bytes in hexadecimal, two digits each.
    package static func randomHex(_ count: Int) throws(RandomSourceError) -> String {
        Hex.encode(try randomBytes(count))
    }

    /// HMAC-SHA256 (RFC 2104), 32 bytes.
    package static func hmacSHA256(key: [UInt8], _ message: [UInt8]) -> [UInt8] {
        var digest = [UInt8](repeating: 0, count: 32)
        var size: UInt32 = 32
        HMAC(EVP_sha256(), key, Int32(key.count), message, message.count, &digest, &size)
        return digest
    }

    // OpenSSL otherwise looks up the algorithm at each call, which costs several times as much as a short digest.
    private nonisolated(unsafe) static let sha1Algorithm: OpaquePointer? = EVP_MD_fetch(nil, "SHA1", nil)
    private nonisolated(unsafe) static let sha256Algorithm: OpaquePointer? = EVP_MD_fetch(nil, "SHA256", nil)

    /// SHA-256, 32 bytes.
    package static func sha256(_ message: [UInt8]) -> [UInt8] {
        var digest = [UInt8](repeating: 0, count: Int(SHA256_DIGEST_LENGTH))
        EVP_Digest(message, message.count, &digest, nil, sha256Algorithm ?? EVP_sha256(), nil)
        return digest
    }

    /// MD5, 16 bytes, for S3's `Content-MD5`. Returns nil if OpenSSL is configured without it.
    package static func md5(_ message: [UInt8]) -> [UInt8]? {
        var digest: [UInt8] = [UInt8](repeating: 0, count: 16)
        return EVP_Digest(message, message.count, &digest, nil, EVP_md5(), nil) == 1 ? digest : nil
    }

    /// SHA-1, 20 bytes. Used only for `mysql_native_password`.
    package static func sha1(_ message: [UInt8]) -> [UInt8] {
        var digest = [UInt8](repeating: 0, count: 20)
        EVP_Digest(message, message.count, &digest, nil, sha1Algorithm ?? EVP_sha1(), nil)
        return digest
    }

    package static func constantTimeEquals(_ a: [UInt8], _ b: [UInt8]) -> Bool {
        a.count == b.count && CRYPTO_memcmp(a, b, a.count) == 0
    }

    /// Updates a CRC-32 with more bytes. The initial value is 0.
    package static func crc32(_ checksum: UInt32, _ bytes: UnsafeRawBufferPointer) -> UInt32 {
        var value = UInt(checksum)
        var rest = bytes
        while !rest.isEmpty {
            let part = min(rest.count, 1 << 30)
            value = CZlib.crc32(value, rest.baseAddress?.assumingMemoryBound(to: UInt8.self), UInt32(part))
            rest = UnsafeRawBufferPointer(rebasing: rest[part...])
        }
        return UInt32(truncatingIfNeeded: value)
    }

    /// Verifies a `mysql_native_password` response as MariaDB does: it must equal SHA1(p) xor SHA1(salt +
    /// SHA1(SHA1(p))).
    package static func verifiesNativePassword(_ password: [UInt8], salt: [UInt8], response: [UInt8]) -> Bool {
        guard response.count == 20 else { return password.isEmpty && response.isEmpty }
        let once = sha1(password)
        let mask = sha1(salt + sha1(once))
        return constantTimeEquals(response, zip(once, mask).map { $0 ^ $1 })
    }
}
