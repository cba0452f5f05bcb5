import ClusterModel

/// A statement without values and comments, safe to show to other users: `SELECT a FROM t WHERE b IN (?, ...)`.
///
/// Statements have the same text if they differ only in values, in the lengths of lists or in generated names.
package struct DigestText: Sendable {
    private static let bytesMax: Int = 1024

    /// It has at most 1 KiB. If a part is left out, a checksum of the whole follows as a comment.
    package let text: String
    /// The text with all of its columns and with the generated names, of which it has at most 64 KiB.
    package let unabridged: String

    /// A statement that may contain a password is cut to two words, because the password may be unquoted.
    package init(_ sql: [UInt8], mode: LexicalMode, classes: StatementClasses) {
        let isSecret: Bool = classes.contains(.accounts) || classes.contains(.breaksReplication)
        func written(hidingNames: Bool) -> (writer: DigestWriter, hasHiddenName: Bool) {
            sql.withUnsafeBytes { bytes in
                var tokens: DigestTokens = DigestTokens(Lexer(bytes, mode: mode, assumedVersion: nil), hidingNames)
                var writer: DigestWriter = DigestWriter()
                let isWhole: Bool = tokens.write(to: &writer, countMax: isSecret ? 2 : .max)
                writer.end(isWhole: isWhole)
                return (writer, tokens.hasHiddenName)
            }
        }
        let (writer, hasHiddenName) = written(hidingNames: true)
        let whole: String = writer.text
        unabridged = hasHiddenName ? written(hidingNames: false).writer.text : whole
        guard whole.utf8.count > Self.bytesMax || writer.hasDroppedText else {
            text = whole
            return
        }
        let comment: String = " /* \(String(writer.checksum >> 16 | 1 << 47, radix: 16)) */"
        text = Abridgment.of(whole, bytesMax: Self.bytesMax - comment.utf8.count) + comment
    }
}
