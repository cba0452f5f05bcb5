/// Removes the files of hidden directories, such as `.cache`, from a stream of `mariadb-backup`.
///
/// That program copies every directory as a database, but `mbstream` stops at a path that begins with a dot. No
/// database has such a directory, because the server encodes a dot in a name.
///
/// Source: extra/mariabackup/xbstream_read.cc of MariaDB Server.
struct HiddenDirectoryFilter {
    private enum State {
        case header
        case payload(bytesLeft: Int, isKept: Bool)
        /// The stream has a chunk of an unknown kind, so the rest passes unchanged.
        case passing
    }

    /// The magic number, the flags, the kind, and the length of the path.
    private static let fixedBytes: Int = 14
    private static let pathBytesMax: Int = 512
    /// For each kind of chunk: the bytes between its path and its payload, and how many of them give the payload's
    /// length.
    private static let layouts: [UInt8: (bytes: Int, lengthBytes: Int)] = [
        UInt8(ascii: "P"): (20, 8), UInt8(ascii: "R"): (4, 4), UInt8(ascii: "S"): (8, 0), UInt8(ascii: "D"): (0, 0),
        UInt8(ascii: "E"): (0, 0),
    ]

    private var state: State = .header
    private var header: [UInt8] = []

    /// The bytes of an incomplete header, which belong at the end of the stream.
    var remainder: [UInt8] { header }

    mutating func filter(_ input: UnsafeRawBufferPointer) -> [UInt8] {
        var output: [UInt8] = []
        output.reserveCapacity(input.count + header.count)
        var offset: Int = 0
        while offset < input.count {
            switch state {
            case .passing: return output + UnsafeRawBufferPointer(rebasing: input[offset...])
            case .payload(let bytesLeft, let isKept):
                let count: Int = min(bytesLeft, input.count - offset)
                if isKept { output += UnsafeRawBufferPointer(rebasing: input[offset..<offset + count]) }
                offset += count
                state = count == bytesLeft ? .header : .payload(bytesLeft: bytesLeft - count, isKept: isKept)
            case .header:
                header.append(input[offset])
                offset += 1
                guard let next = stateAfterHeader() else { continue }
                if case .payload(_, isKept: false) = next {} else { output += header }
                header.removeAll(keepingCapacity: true)
                state = next
            }
        }
        return output
    }

    /// Returns nil while the header is incomplete.
    private func stateAfterHeader() -> State? {
        func number(at offset: Int, bytes: Int) -> UInt64 {
            header[offset..<offset + bytes].reversed().reduce(0) { $0 << 8 | UInt64($1) }
        }
        guard header.count >= Self.fixedBytes else { return nil }
        let pathBytes: Int = Int(number(at: 10, bytes: 4))
        guard header.starts(with: "XBSTCK01".utf8), pathBytes < Self.pathBytesMax, let layout = Self.layouts[header[9]]
        else { return .passing }
        let pathEnd: Int = Self.fixedBytes + pathBytes
        guard header.count == pathEnd + layout.bytes else { return nil }
        let path: ArraySlice<UInt8> = header[Self.fixedBytes..<pathEnd]
        let isHidden: Bool =
            path.first == UInt8(ascii: ".") && !path.starts(with: "./".utf8) && !path.starts(with: "../".utf8)
        return .payload(bytesLeft: Int(clamping: number(at: pathEnd, bytes: layout.lengthBytes)), isKept: !isHidden)
    }
}
