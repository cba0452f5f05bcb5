/// The error thrown when a payload ends in the middle of a field.
@usableFromInline package struct TruncatedPayloadError: Error {
    package init() {}
}

/// Reads a payload's fields from front to back.
///
/// Source: https://mariadb.com/kb/en/protocol-data-types/
@usableFromInline package struct PayloadReader {
    package private(set) var unreadBytes: UnsafeRawBufferPointer

    package init(_ payload: UnsafeRawBufferPointer) { unreadBytes = payload }

    @usableFromInline package mutating func bytes(_ count: Int) throws(TruncatedPayloadError) -> UnsafeRawBufferPointer
    {
        guard count >= 0, count <= unreadBytes.count else { throw TruncatedPayloadError() }
        defer { unreadBytes = UnsafeRawBufferPointer(rebasing: unreadBytes[count...]) }
        return UnsafeRawBufferPointer(rebasing: unreadBytes[..<count])
    }

    @inlinable package mutating func integer<Value: FixedWidthInteger & BitwiseCopyable>(_ type: Value.Type)
        throws(TruncatedPayloadError) -> Value
    {
        Value(littleEndian: try bytes(MemoryLayout<Value>.size).loadUnaligned(as: type))
    }

    /// Reads up to the next zero byte, and skips that byte.
    package mutating func nulTerminated() throws(TruncatedPayloadError) -> UnsafeRawBufferPointer {
        guard let end = unreadBytes.firstIndex(of: 0) else { throw TruncatedPayloadError() }
        let text = try bytes(end)
        _ = try bytes(1)
        return text
    }

    /// Reads a string with a one-byte length prefix.
    package mutating func shortString() throws(TruncatedPayloadError) -> UnsafeRawBufferPointer {
        try bytes(Int(integer(UInt8.self)))
    }

    /// Reads a length-encoded integer of 1, 3, 4 or 9 bytes. Throws at the NULL and error markers.
    package mutating func lengthEncodedInteger() throws(TruncatedPayloadError) -> UInt64 {
        switch try integer(UInt8.self) {
        case 0xfc: return UInt64(try integer(UInt16.self))
        case 0xfd: return UInt64(try integer(UInt16.self)) | UInt64(try integer(UInt8.self)) << 16
        case 0xfe: return try integer(UInt64.self)
        case 0xfb, 0xff: throw TruncatedPayloadError()
        case let small: return UInt64(small)
        }
    }

    /// Reads a string prefixed by a length-encoded integer.
    package mutating func lengthEncodedString() throws(TruncatedPayloadError) -> UnsafeRawBufferPointer {
        guard let count = Int(exactly: try lengthEncodedInteger()) else { throw TruncatedPayloadError() }
        return try bytes(count)
    }
}

extension [UInt8] {
    @inlinable package mutating func append(littleEndian value: some FixedWidthInteger) {
        Swift.withUnsafeBytes(of: value.littleEndian) { append(bytes: $0) }
    }

    /// This is `append(contentsOf:)` in one copy of machine code, which stays in the processor's cache.
    @inline(never) @usableFromInline package mutating func append(bytes: UnsafeRawBufferPointer) {
        append(contentsOf: bytes.assumingMemoryBound(to: UInt8.self))
    }

    package mutating func append(nulTerminated text: some Sequence<UInt8>) {
        append(contentsOf: text)
        append(0)
    }

    package mutating func append(lengthEncoded value: UInt64) {
        switch value {
        case 0..<0xfb:
            append(UInt8(value))
        case 0xfb...0xffff:
            append(0xfc)
            append(littleEndian: UInt16(value))
        case 0x1_0000...0xff_ffff:
            append(0xfd)
            append(littleEndian: UInt16(truncatingIfNeeded: value))
            append(UInt8(value >> 16))
        default:
            append(0xfe)
            append(littleEndian: value)
        }
    }

    package mutating func append(lengthEncoded text: [UInt8]) {
        append(lengthEncoded: UInt64(text.count))
        if !text.isEmpty { text.withUnsafeBytes { append(bytes: $0) } }
    }
}
