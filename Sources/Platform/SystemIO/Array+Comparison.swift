import Glibc

extension [UInt8] {
    /// This is `==`, which for arrays compares one element at a time.
    package func hasSameBytes(as other: [UInt8]) -> Bool { other.withUnsafeBytes(hasSameBytes) }

    package func hasSameBytes(as other: UnsafeRawBufferPointer) -> Bool {
        guard count == other.count, let start = other.baseAddress else { return isEmpty && other.isEmpty }
        return memcmp(self, start, count) == 0
    }
}
