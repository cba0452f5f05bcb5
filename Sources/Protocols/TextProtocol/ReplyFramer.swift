/// The outcome of a relayed reply.
package enum FramedReply: Equatable, Sendable {
    case succeeded
    /// An error, or a result set that ended with an error.
    case failed
    /// Not a valid reply. Further data from the sender cannot be trusted.
    case unintelligible
}

/// Finds the end of each JSON reply for a caller that relays replies byte for byte.
///
/// Buffers only the first and last bytes of the current line, regardless of the reply's size. The patterns that it searches for contain
/// quotes, which would be escaped inside a JSON string, so no value can match them.
package struct ReplyFramer: Sendable {
    private static let headBytesMax = 16
    private static let tailBytesMax = 512

    private var head: [UInt8] = []
    private var tail: [UInt8] = []

    package init() {}

    /// Scans more of the current reply. The first `count` bytes belong to it. If `reply` is not nil, the reply ends there and the remaining
    /// bytes belong to the next one.
    package mutating func take(_ bytes: UnsafeRawBufferPointer) -> (count: Int, reply: FramedReply?) {
        var offset = 0
        while offset < bytes.count {
            let end = bytes.firstLineFeed(from: offset)
            recordHeadAndTail(bytes.slice(offset..<(end ?? bytes.count)))
            guard let end else { break }
            offset = end + 1
            let reply = lineEnded()
            head.removeAll(keepingCapacity: true)
            tail.removeAll(keepingCapacity: true)
            if let reply { return (offset, reply) }
        }
        return (bytes.count, nil)
    }

    private mutating func recordHeadAndTail(_ bytes: UnsafeRawBufferPointer) {
        head.append(contentsOf: bytes.prefix(Self.headBytesMax - head.count))
        tail.append(contentsOf: bytes.suffix(Self.tailBytesMax))
        if tail.count > Self.tailBytesMax { tail.removeFirst(tail.count - Self.tailBytesMax) }
    }

    /// Classifies the completed line. Returns nil if another result of the same request follows.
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
