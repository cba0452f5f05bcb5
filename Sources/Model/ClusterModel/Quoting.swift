/// Quotes texts that may hold anything.
///
/// By scalars, as a server reads them. `String`'s own methods go by characters, and a quote beside a combining mark is part of another character.
package enum Quoting {
    /// An identifier, between backquotes.
    package static func name(_ name: String) -> String { enclosed(name, in: "`", escape: "`") }

    /// A string with backslash escapes: for SQL that does not run under NO_BACKSLASH_ESCAPES, and for option files.
    package static func text(_ text: String, in quote: Unicode.Scalar = "'") -> String { enclosed(text, in: quote, escape: "\\") }

    private static func enclosed(_ text: String, in quote: Unicode.Scalar, escape: Unicode.Scalar) -> String {
        String(String.UnicodeScalarView([quote] + text.unicodeScalars.flatMap { $0 == quote || $0 == escape ? [escape, $0] : [$0] } + [quote]))
    }
}
