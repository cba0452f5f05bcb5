/// How a reply ended that was copied.
package enum FramedReply: Equatable, Sendable {
    case succeeded
    /// An error, or a result set that one ended.
    case failed
    /// None of the protocol's replies: the other side can't be trusted with more.
    case unintelligible
}

/// Finds the end of each JSON reply for someone who copies them byte for byte.
///
/// Keeps the first and the last bytes of the line under way and no more, whatever the size of a reply. What it looks for holds quotes, which within a JSON
/// string would be escaped, so no value looks like it.
package struct ReplyFramer: Sendable {
    private static let headBytesMax = 16
    private static let tailBytesMax = 512

    private var head: [UInt8] = []
    private var tail: [UInt8] = []

    package init() {}

    /// Reads on in the current reply. `count` bytes, from the first, belong to it; when `reply` is not nil it ends with them, and
    /// the bytes after are of the next.
    package mutating func take(_ bytes: UnsafeRawBufferPointer) -> (count: Int, reply: FramedReply?) {
        var offset = 0
        while offset < bytes.count {
            let end = bytes.firstLineFeed(from: offset)
            keep(bytes.slice(offset..<(end ?? bytes.count)))
            guard let end else { break }
            offset = end + 1
            let reply = lineEnded()
            head.removeAll(keepingCapacity: true)
            tail.removeAll(keepingCapacity: true)
            if let reply { return (offset, reply) }
        }
        return (bytes.count, nil)
    }

    private mutating func keep(_ bytes: UnsafeRawBufferPointer) {
        head.append(contentsOf: bytes.prefix(Self.headBytesMax - head.count))
        tail.append(contentsOf: bytes.suffix(Self.tailBytesMax))
        if tail.count > Self.tailBytesMax { tail.removeFirst(tail.count - Self.tailBytesMax) }
    }

    /// Nil: another result of the same request follows.
    private func lineEnded() -> FramedReply? {
        if tail.suffix(Self.more.count).elementsEqual(Self.more) { return nil }
        if head.starts(withASCII: #"{"ok":{"#) { return .succeeded }
        if head.starts(withASCII: #"{"error":{"#) { return .failed }
        guard head.starts(withASCII: #"{"columns":["#) else { return .unintelligible }
        return tail.firstRange(of: Self.end) == nil ? .failed : .succeeded
    }

    private static let more = Array(#","more":1}}"#.utf8)
    private static let end = Array(#"],"end":{"#.utf8)
}
