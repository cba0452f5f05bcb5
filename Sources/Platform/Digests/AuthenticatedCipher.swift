import COpenSSL

/// AES-256-GCM. A sealed message is a random nonce of 12 bytes, the tag of 16 bytes, and the ciphertext.
package struct AuthenticatedCipher: Sendable {
    private static let nonceBytes: Int = 12
    private static let tagBytes: Int = 16

    private let key: [UInt8]

    /// The cipher's key is the SHA-256 of `key`.
    package init(key: [UInt8]) { self.key = Digests.sha256(key) }

    /// - Parameter context: is authenticated but not stored. `open` needs the same text.
    package func seal(_ message: [UInt8], context: String) -> [UInt8]? {
        var tag = [UInt8](repeating: 0, count: Self.tagBytes)
        guard let nonce = try? Digests.randomBytes(Self.nonceBytes),
            let text = crypt(message[...], nonce, &tag, context, seals: true)
        else {
            return nil
        }
        return nonce + tag + text
    }

    /// Returns nil if the message was altered, or sealed with another key or context.
    package func open(_ sealed: [UInt8], context: String) -> [UInt8]? {
        guard sealed.count >= Self.nonceBytes + Self.tagBytes else { return nil }
        var tag = Array(sealed[Self.nonceBytes..<Self.nonceBytes + Self.tagBytes])
        return crypt(
            sealed[(Self.nonceBytes + Self.tagBytes)...],
            Array(sealed[..<Self.nonceBytes]),
            &tag,
            context,
            seals: false
        )
    }

    private func crypt(
        _ input: ArraySlice<UInt8>,
        _ nonce: [UInt8],
        _ tag: inout [UInt8],
        _ context: String,
        seals: Bool
    ) -> [UInt8]? {
        let cipher = EVP_CIPHER_CTX_new()
        defer { EVP_CIPHER_CTX_free(cipher) }
        var output = [UInt8](repeating: 0, count: input.count)
        var rest = [UInt8](repeating: 0, count: Self.tagBytes)
        var count = Int32(0)
        guard let length = Int32(exactly: input.count),
            EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), nil, key, nonce, seals ? 1 : 0) == 1,
            context.isEmpty || EVP_CipherUpdate(cipher, nil, &count, context, Int32(context.utf8.count)) == 1,
            input.isEmpty
                || input.withUnsafeBufferPointer({ EVP_CipherUpdate(cipher, &output, &count, $0.baseAddress, length) })
                    == 1,
            seals || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, Int32(Self.tagBytes), &tag) == 1,
            EVP_CipherFinal_ex(cipher, &rest, &count) == 1,
            !seals || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, Int32(Self.tagBytes), &tag) == 1
        else { return nil }
        return output
    }
}
