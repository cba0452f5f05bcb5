import Glibc

/// Reads lines from a descriptor that is not a terminal. Not thread-safe.
final class LineInput {
    /// The maximum line length. A longer line is reported as `tooLong`.
    static let lineBytesMax = 64 << 20

    enum Line: Equatable {
        /// A line without its line ending.
        case line([UInt8])
        case tooLong
        case end
    }

    private let descriptor: Int32
    private var buffer: [UInt8] = []
    private var lineStartIndex = 0
    private var searchStartIndex = 0
    private var hasReachedEOF = false

    init(_ descriptor: Int32) { self.descriptor = descriptor }

    func next() -> Line {
        while true {
            if let end = buffer[searchStartIndex...].firstIndex(of: 0x0A) {
                defer {
                    lineStartIndex = end + 1
                    searchStartIndex = end + 1
                }
                return line(lineStartIndex..<end)
            }
            searchStartIndex = buffer.count
            if buffer.count - lineStartIndex > Self.lineBytesMax { return .tooLong }
            if hasReachedEOF || !fillBuffer() {
                hasReachedEOF = true
                guard lineStartIndex < buffer.count else { return .end }
                defer { lineStartIndex = buffer.count }
                return line(lineStartIndex..<buffer.count)
            }
        }
    }

    private func line(_ range: Range<Int>) -> Line {
        let line = buffer[range]
        return .line(Array(line.last == 0x0D ? line.dropLast() : line))
    }

    /// Reads more input. Returns false at the end of input or on an error.
    private func fillBuffer() -> Bool {
        buffer.removeFirst(lineStartIndex)
        searchStartIndex = searchStartIndex - lineStartIndex
        lineStartIndex = 0
        var chunk = [UInt8](repeating: 0, count: 64 << 10)
        while true {
            let count = chunk.withUnsafeMutableBytes { read(descriptor, $0.baseAddress, $0.count) }
            if count > 0 {
                buffer.append(contentsOf: chunk[..<count])
                return true
            }
            if count == 0 || errno != EINTR { return false }
        }
    }
}
