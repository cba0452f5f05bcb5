/// A `CREATE OR REPLACE` of a table or a sequence that has failed on the master.
///
/// The server logs such a statement, with its error, only if it has dropped the former table. A replica runs the
/// statement, and stops unless it meets the same error. It need not, because it is more permissive and has other locks.
/// So the replica gets the `DROP` instead.
package enum FailedReplacement {
    private static let errorCodeOffset: Int = EventHeader.byteCount + 9

    /// Returns the event that a replica gets in place of this one, or nil if it stays as it is.
    package static func drop(replacing event: UnsafeRawBufferPointer, checksum: Checksum) -> [UInt8]? {
        guard let header = EventHeader(event), header.type == .query, header.eventBytes <= event.count,
            let errorCode = event.littleEndian(at: errorCodeOffset, as: UInt16.self), errorCode != 0,
            let text = try? QueryEvent.textRange(header, head: event), let name = tableName(in: event[text])
        else { return nil }
        // The current database and the session's settings stay.
        var fields: [UInt8] = Array(event[..<text.lowerBound])
        fields.replaceSubrange(errorCodeOffset..<(errorCodeOffset + 2), with: [0, 0])
        return SyntheticEvent.encode(
            .query,
            timestamp: header.timestamp,
            flags: header.flags,
            serverID: header.serverID,
            endPosition: header.endPosition,
            checksum: checksum,
            fields: Array(fields[EventHeader.byteCount...]) + "DROP TABLE IF EXISTS \(name)".utf8
        )
    }

    /// Accepts only names of printable ASCII, which every character set reads alike, and no executable comment.
    private static func tableName(in sql: some Collection<UInt8>) -> Substring? {
        let pattern: Regex<(Substring, Substring)> =
            #/
            (?: \s | /\* (?! M?! ) [^*]* \*/ )*
            CREATE \s+ OR \s+ REPLACE \s+ (?: TABLE | SEQUENCE ) \s+
            ( (?: (?: [\w$]+ | `[\x20-_a-~]+` | "[\x20!\#-~]+" ) \. )? (?: [\w$]+ | `[\x20-_a-~]+` | "[\x20!\#-~]+" ) )
            (?= \s* \( | \s+ \w )
        /#
        return String(decoding: sql, as: UTF8.self).prefixMatch(of: pattern.ignoresCase().asciiOnlyCharacterClasses())?
            .1
    }
}
