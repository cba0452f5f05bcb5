import ByteCoding

/// A small text file with a header line that holds the text's length and CRC-32, so that corruption is detected.
///
///     checked 57 1a2b3c4d
///     uuid=…
///
/// The header is optional, so a file in which the word `checked` is corrupt is read as having no header. The file's own
/// parser must then reject that first line.
package enum ChecksummedText {
    private static let headerPrefix = "checked "

    package enum VerificationError: Error, Equatable, CustomStringConvertible {
        case badLine
        case length(Int, expected: Int)
        case checksum

        package var description: String {
            switch self {
            case .badLine: "its first line, which holds the length and checksum, is damaged"
            case .length(let bytes, let expected):
                "it should have \(expected) bytes after its first line, but has \(bytes)"
            case .checksum: "its bytes don't match its checksum"
            }
        }
    }

    package static func addingHeader(_ text: String) -> String {
        "\(headerPrefix)\(text.utf8.count) \(checksum(text))\n\(text)"
    }

    /// CRC-32 as eight hexadecimal digits.
    package static func checksum(_ text: String) -> String {
        let bytes = Array(text.utf8)
        let sum = bytes.withUnsafeBytes { Digests.crc32(0, $0) }
        return Hex.encode((0..<4).reversed().map { UInt8(truncatingIfNeeded: sum >> ($0 * 8)) })
    }

    /// Verifies the length and checksum, and returns the text without the header. Returns nil if there is no header.
    package static func verifiedText(of bytes: [UInt8]) throws(VerificationError) -> String? {
        guard bytes.starts(with: headerPrefix.utf8) else { return nil }
        guard let end = bytes.firstIndex(of: UInt8(ascii: "\n")) else { throw .badLine }
        let fields = String(decoding: bytes[..<end], as: UTF8.self).split(
            separator: " ",
            omittingEmptySubsequences: false
        )
        guard fields.count == 3, let count = Int(fields[1]), "\(count)" == fields[1], fields[2].utf8.count == 8 else {
            throw .badLine
        }
        let rest = bytes[(end + 1)...]
        guard rest.count == count else { throw .length(rest.count, expected: count) }
        let text = String(decoding: rest, as: UTF8.self)
        // The checksum is computed after decoding, which replaces invalid UTF-8. Invalid UTF-8 therefore causes a
        // checksum mismatch.
        guard checksum(text) == fields[2] else { throw .checksum }
        return text
    }
}
