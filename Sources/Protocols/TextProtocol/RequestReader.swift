import ClusterModel

/// Incrementally parses a client's bytes into requests. The input may be split at any byte.
///
/// Runs in linear time and holds no buffer between requests. Buffers at most `lineBytesMax` bytes of a request, plus
/// the bytes of the last `append`.
package struct RequestReader: Sendable {
    /// The maximum request length in bytes, excluding the line ending. Longer requests are skipped without being
    /// buffered.
    package var lineBytesMax: Int

    private var buffer: [UInt8] = []
    /// The offset of the first unread byte in `buffer`.
    private var readOffset = 0
    /// There is no line feed between `readOffset` and this offset, so those bytes need not be searched again.
    private var searchOffset = 0
    private var state = State.line

    private enum State: Sendable {
        case line
        /// Discarding the rest of an oversized line. The buffer is empty.
        case skippingLine
        /// Expecting a statement of `bytes` bytes, then a line ending. If `skipped` is true, only the line ending
        /// remains.
        case body(bytes: Int, skipped: Bool)
        /// Discarding the rest of an oversized body. The buffer is empty.
        case skippingBody(bytes: UInt64)
        /// After `.link`: bytes are buffered for `drainRemainingBytes` and not parsed.
        case switchedToLink
        /// After a fatal error or the end of input.
        case closed
    }

    package init(lineBytesMax: Int) { self.lineBytesMax = lineBytesMax }

    /// The number of buffered bytes that have not been returned in a request yet.
    package var unreadBytes: Int { buffer.count - readOffset }

    /// Whether the input so far ends at a request boundary.
    package var isBetweenRequests: Bool { if case .line = state { unreadBytes == 0 } else { false } }

    /// Adds bytes received from the client. Call `next` until it returns nil before adding more, so that the buffer
    /// stays small.
    package mutating func append(_ bytes: UnsafeRawBufferPointer) {
        switch state {
        case .line, .body, .switchedToLink: appendToBuffer(bytes)
        case .skippingLine:
            guard let lineFeed = bytes.firstLineFeed(from: 0) else { return }
            state = .line
            appendToBuffer(bytes.slice(lineFeed + 1..<bytes.count))
        case .skippingBody(let left):
            let skipped = Int(min(left, UInt64(bytes.count)))
            skipBody(left - UInt64(skipped))
            appendToBuffer(bytes.slice(skipped..<bytes.count))
        case .closed: break
        }
    }

    /// Returns the next complete request, or nil if more bytes are needed.
    package mutating func next() -> Request? {
        while true {
            switch state {
            case .line:
                guard let end = findLineFeed() else { return rejectLineIfTooLong() }
                if let request = readLine(to: end, next: end + 1) { return request }
            case .body(let bytes, let skipped):
                switch readBody(bytes, skipped: skipped) {
                case .incomplete:
                    compact()
                    return nil
                case .skipped: continue
                case .request(let request): return request
                }
            case .skippingLine, .skippingBody, .switchedToLink, .closed:
                compact()
                return nil
            }
        }
    }

    /// Discards the incomplete request and skips its remainder as it arrives. Returns false if there is none. Call
    /// after `next` returns nil.
    package mutating func discardPartialRequest() -> Bool {
        switch state {
        case .line where unreadBytes > 0:
            advance(to: buffer.count)
            state = .skippingLine
        case .body(let bytes, skipped: false):
            let held = min(bytes, unreadBytes)
            advance(to: readOffset + held)
            skipBody(UInt64(bytes - held))
        case .line, .body, .skippingLine, .skippingBody, .switchedToLink, .closed: return false
        }
        compact()
        return true
    }

    /// Ends the input and returns a final request that lacks its line ending, if there is one. Call after `next`
    /// returns nil.
    package mutating func finishInput() -> Request? {
        defer { close() }
        if case .line = state, let request = readLine(to: buffer.count, next: buffer.count) { return request }
        guard case .body(let bytes, skipped: false) = state else { return nil }
        // A trailing carriage return is the first half of a CRLF.
        if unreadBytes == bytes || (unreadBytes == bytes + 1 && buffer.last == .carriageReturn) {
            return .sql(consume(readOffset..<readOffset + bytes, next: buffer.count))
        }
        return .malformed(
            code: .badRequest,
            message: "the input ended after \(unreadBytes) of the \(bytes) bytes of .sql; it was not run"
        )
    }

    /// Removes and returns the bytes that followed the `.link` line.
    package mutating func drainRemainingBytes() -> [UInt8] {
        consume(readOffset..<buffer.count, next: buffer.count)
    }
}

// MARK: Lines
extension RequestReader {
    private mutating func findLineFeed() -> Int? {
        let found = buffer.withUnsafeBytes { $0.firstLineFeed(from: searchOffset) }
        searchOffset = found ?? buffer.count
        return found
    }

    /// Parses the line `readOffset..<end`. Returns nil for a blank line, or for a `.sql` header whose body is still to
    /// be read.
    private mutating func readLine(to end: Int, next: Int) -> Request? {
        var end = end
        if end > readOffset, buffer[end - 1] == .carriageReturn { end -= 1 }
        guard end - readOffset <= lineBytesMax else {
            advance(to: next)
            return lineTooLongError()
        }
        guard let first = buffer[readOffset..<end].first(where: { !$0.isBlank }) else {
            advance(to: next)
            return nil
        }
        guard first == .dot, buffer[readOffset] == .dot else {
            if Self.isHTTP(buffer[readOffset..<end]) {
                close()
                return .fatal(code: .badRequest, message: "this port does not serve HTTP; closing the connection")
            }
            return .sql(consume(readOffset..<end, next: next))
        }
        let line = DotCommandLine(buffer[readOffset..<end])
        advance(to: next)
        return handleDotCommand(line)
    }

    /// Detects a line like `POST /path HTTP/1.1`. Any web page can make a browser send one to a local port, with SQL in
    /// the following lines.
    private static func isHTTP(_ line: ArraySlice<UInt8>) -> Bool {
        guard line.suffix(9).starts(with: httpVersion), let blank = line.firstIndex(of: 0x20) else { return false }
        return line[(blank + 1)...].first == 0x2F
    }

    private static let httpVersion = Array(" HTTP/1.".utf8)

    private mutating func handleDotCommand(_ line: DotCommandLine) -> Request? {
        switch line {
        case .command(let command):
            if case .link = command { state = .switchedToLink }
            return .command(command)
        case .malformed(let code, let message):
            return .malformed(code: code, message: message)
        case .body(let bytes):
            guard bytes > UInt64(max(lineBytesMax, 0)) else {
                state = .body(bytes: Int(bytes), skipped: false)
                return nil
            }
            let skipped = Int(min(bytes, UInt64(unreadBytes)))
            advance(to: readOffset + skipped)
            skipBody(bytes - UInt64(skipped))
            return lineTooLongError()
        }
    }

    /// Handles a line that has no line feed yet. Returns an error if it is already too long, and nil otherwise.
    private mutating func rejectLineIfTooLong() -> Request? {
        // One extra byte may be the carriage return of a CRLF.
        let isLong =
            unreadBytes > lineBytesMax + 1 || (unreadBytes == lineBytesMax + 1 && buffer.last != .carriageReturn)
        guard isLong else {
            compact()
            return nil
        }
        advance(to: buffer.count)
        compact()
        state = .skippingLine
        return lineTooLongError()
    }

    private func lineTooLongError() -> Request {
        .malformed(
            code: .lineTooLong,
            message: "a request is at most \(lineBytesMax) bytes long here; this one was skipped, send it in parts"
        )
    }
}

// MARK: Bodies of `.sql`
extension RequestReader {
    private enum BodyReadResult {
        case incomplete
        /// The end of a skipped body, whose error was already returned.
        case skipped
        case request(Request)
    }

    private mutating func readBody(_ bytes: Int, skipped: Bool) -> BodyReadResult {
        guard unreadBytes > bytes else { return .incomplete }
        var end = readOffset + bytes
        if buffer[end] == .carriageReturn {
            end += 1
            guard end < buffer.count else { return .incomplete }
        }
        guard buffer[end] == .lineFeed else {
            close()
            return .request(
                .fatal(
                    code: .badRequest,
                    message: "no line break follows the .sql body, so its byte count is wrong; closing the connection"
                )
            )
        }
        state = .line
        guard skipped else { return .request(.sql(consume(readOffset..<readOffset + bytes, next: end + 1))) }
        advance(to: end + 1)
        return .skipped
    }

    private mutating func skipBody(_ bytes: UInt64) {
        state = bytes == 0 ? .body(bytes: 0, skipped: true) : .skippingBody(bytes: bytes)
    }
}

// MARK: Buffer
extension RequestReader {
    private mutating func appendToBuffer(_ bytes: UnsafeRawBufferPointer) {
        compact()
        buffer.append(contentsOf: bytes)
    }

    private mutating func advance(to next: Int) {
        readOffset = next
        searchOffset = next
    }

    /// Consumes and returns the bytes in `range`. Avoids a copy if the buffer contains nothing else.
    private mutating func consume(_ range: Range<Int>, next: Int) -> [UInt8] {
        guard range.lowerBound == 0, next == buffer.count else {
            defer { advance(to: next) }
            return Array(buffer[range])
        }
        var taken: [UInt8] = []
        swap(&taken, &buffer)
        taken.removeLast(next - range.upperBound)
        advance(to: 0)
        return taken
    }

    /// Frees the consumed bytes once they are at least as many as the unread ones, which amortizes the cost of the
    /// copy.
    private mutating func compact() {
        guard readOffset > 0, readOffset >= unreadBytes else { return }
        buffer = Array(buffer[readOffset...])
        searchOffset -= readOffset
        readOffset = 0
    }

    private mutating func close() {
        buffer = []
        advance(to: 0)
        state = .closed
    }
}
