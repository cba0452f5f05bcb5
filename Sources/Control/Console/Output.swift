import Glibc

/// A buffered writer for a descriptor. Not thread-safe.
final class Output {
    private let descriptor: Int32
    private var buffer: [UInt8] = []
    private static let bufferBytesMax = 64 << 10

    /// Whether a write has failed, typically because the reader is gone. Further output is discarded.
    private(set) var hasWriteFailed = false

    init(_ descriptor: Int32) { self.descriptor = descriptor }

    var isTerminal: Bool { isatty(descriptor) == 1 }

    func write(_ bytes: some Collection<UInt8>) {
        buffer.append(contentsOf: bytes)
        if buffer.count >= Self.bufferBytesMax { flush() }
    }

    func write(_ text: String) { write(text.utf8) }

    func flush() {
        var rest = buffer[...]
        while !rest.isEmpty, !hasWriteFailed {
            let count = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
            if count > 0 { rest = rest.dropFirst(count) } else if errno != EINTR { hasWriteFailed = true }
        }
        buffer.removeAll(keepingCapacity: true)
    }
}
