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
/// Buffers only the first and last bytes of the current line, regardless of the reply's size. The patterns that it
/// searches for contain quotes, which would be escaped inside a JSON string, so no value can match them.
package struct ReplyFramer: Sendable {
    private static let prefixBytesMax = 16
    private static let suffixBytesMax = 512

    private var linePrefix: [UInt8] = []
    private var lineSuffix: [UInt8] = []

    package init() {}

    /// Scans more of the current reply. The first `count` bytes belong to it. If `reply` is not nil, the reply ends
    /// there and the remaining bytes belong to the next one.
    package mutating func scan(_ bytes: UnsafeRawBufferPointer) -> (count: Int, reply: FramedReply?) {
        var offset = 0
        while offset < bytes.count {
            let end = bytes.firstLineFeed(from: offset)
            recordPrefixAndSuffix(bytes.slice(offset..<(end ?? bytes.count)))
            guard let end else { break }
            offset = end + 1
            let reply = classifyLine()
            linePrefix.removeAll(keepingCapacity: true)
            lineSuffix.removeAll(keepingCapacity: true)
            if let reply { return (offset, reply) }
        }
        return (bytes.count, nil)
    }

    private mutating func recordPrefixAndSuffix(_ bytes: UnsafeRawBufferPointer) {
        linePrefix.append(contentsOf: bytes.prefix(Self.prefixBytesMax - linePrefix.count))
        lineSuffix.append(contentsOf: bytes.suffix(Self.suffixBytesMax))
        if lineSuffix.count > Self.suffixBytesMax { lineSuffix.removeFirst(lineSuffix.count - Self.suffixBytesMax) }
    }

    /// Classifies the completed line. Returns nil if another result of the same request follows.
    private func classifyLine() -> FramedReply? {
        if lineSuffix.suffix(Self.moreResultsMarker.count).elementsEqual(Self.moreResultsMarker) { return nil }
        if linePrefix.starts(withASCII: #"{"ok":{"#) { return .succeeded }
        if linePrefix.starts(withASCII: #"{"error":{"#) { return .failed }
        guard linePrefix.starts(withASCII: #"{"columns":["#) else { return .unintelligible }
        return lineSuffix.firstRange(of: Self.resultEndMarker) == nil ? .failed : .succeeded
    }

    private static let moreResultsMarker = Array(#","more":1}}"#.utf8)
    private static let resultEndMarker = Array(#"],"end":{"#.utf8)
}
