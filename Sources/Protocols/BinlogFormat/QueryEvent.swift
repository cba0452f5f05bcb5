/// Parses just enough of a query event to find its text.
///
/// Source: https://mariadb.com/kb/en/query_event/
enum QueryEvent {
    private static let databaseLengthOffset = EventHeader.byteCount + 8
    private static let statusLengthOffset = EventHeader.byteCount + 11
    private static let fixedBytes = EventHeader.byteCount + 13

    /// Whether the text is exactly COMMIT or ROLLBACK. ROLLBACK TO a savepoint does not end a transaction.
    ///
    /// `head` is a prefix of the event. An event that extends beyond it is too long to be either word, as is every compressed event.
    static func endsTransaction(_ header: EventHeader, head: UnsafeRawBufferPointer) throws(BinlogError) -> Bool {
        let text = try textRange(header, head: head)
        guard text.upperBound <= head.count else { return false }
        return head[text].elementsEqual("COMMIT".utf8) || head[text].elementsEqual("ROLLBACK".utf8)
    }

    /// Returns the offsets of the text within the whole event.
    static func textRange(_ header: EventHeader, head: UnsafeRawBufferPointer) throws(BinlogError) -> Range<Int> {
        guard let databaseBytes = head.littleEndian(at: databaseLengthOffset, as: UInt8.self),
            let statusBytes = head.littleEndian(at: statusLengthOffset, as: UInt16.self)
        else { throw .malformed(header.type) }
        let start = fixedBytes + Int(statusBytes) + Int(databaseBytes) + 1
        let end = header.eventBytes - checksumBytes
        guard start <= end else { throw .malformed(header.type) }
        return start..<end
    }
}
