/// Quotes arbitrary strings and identifiers.
///
/// Works on Unicode scalars, as the server does. `String`'s methods work on grapheme clusters and would miss a quote
/// next to a combining mark.
package enum Quoting {
    /// Quotes an identifier with backticks.
    package static func identifier(_ name: String) -> String { enclosed(name, in: "`", escape: "`") }

    /// Quotes a string with backslash escapes, for option files and for SQL that does not run under
    /// NO_BACKSLASH_ESCAPES.
    package static func stringLiteral(_ text: String, in quote: Unicode.Scalar = "'") -> String {
        enclosed(text, in: quote, escape: "\\")
    }

    private static func enclosed(_ text: String, in quote: Unicode.Scalar, escape: Unicode.Scalar) -> String {
        String(
            String.UnicodeScalarView(
                [quote] + text.unicodeScalars.flatMap { $0 == quote || $0 == escape ? [escape, $0] : [$0] } + [quote]
            )
        )
    }
}
