import Glibc

/// A secret that is zeroed on deallocation. It is immutable until then, so any event loop may read it.
final class WipedBytes: Hashable, @unchecked Sendable {
    private(set) var bytes: [UInt8]

    init(_ bytes: [UInt8]) { self.bytes = bytes }

    deinit { bytes.withUnsafeMutableBytes { if let start = $0.baseAddress { explicit_bzero(start, $0.count) } } }

    static func == (a: WipedBytes, b: WipedBytes) -> Bool { a.bytes == b.bytes }
    func hash(into hasher: inout Hasher) { hasher.combine(bytes) }
}
