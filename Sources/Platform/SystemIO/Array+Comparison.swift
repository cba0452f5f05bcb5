import Glibc

extension [UInt8] {
    /// This is `==`, which for arrays compares one element at a time.
    package func hasSameBytes(as other: [UInt8]) -> Bool { count == other.count && (isEmpty || memcmp(self, other, count) == 0) }
}
