import CXXHash

/// An incremental 128-bit XXH3 hash. Only one thread may use it at a time.
///
/// It detects lost, corrupted or reordered data far more cheaply than a cryptographic digest, but does not protect
/// against forgery. Source: https://github.com/Cyan4973/xxHash
package final class StreamHash: @unchecked Sendable {
    private let state: OpaquePointer?
    private var isValid: Bool

    package init() {
        state = XXH3_createState()
        isValid = state != nil && XXH3_128bits_reset(state) == XXH_OK
    }

    deinit { XXH3_freeState(state) }

    package func update(_ bytes: UnsafeRawBufferPointer) {
        if isValid, XXH3_128bits_update(state, bytes.baseAddress, bytes.count) != XXH_OK { isValid = false }
    }

    /// Returns the hash of all input as 16 big-endian bytes, or an empty array if memory allocation failed.
    package func digest() -> [UInt8] {
        guard isValid else { return [] }
        var canonical = XXH128_canonical_t()
        XXH128_canonicalFromHash(&canonical, XXH3_128bits_digest(state))
        return withUnsafeBytes(of: canonical) { Array($0) }
    }
}

extension Digests {
    /// The 64-bit XXH3 hash. With the previous hash as its seed, it covers a sequence of buffers without any state.
    package static func xxh3(_ bytes: UnsafeRawBufferPointer, seed: UInt64) -> UInt64 {
        XXH3_64bits_withSeed(bytes.baseAddress, bytes.count, seed)
    }
}
