/// An error as a client is told it.
package struct ReplyError: Error, Equatable, Sendable {
    package enum Code: Equatable, Sendable {
        /// MariaDB's own.
        case database(UInt16)
        case node(ProtocolErrorCode)
    }

    package let code: Code
    /// The SQLSTATE: five characters.
    package let state: String
    /// Any bytes, UTF-8 as a rule; control characters are written as spaces.
    package let message: [UInt8]
    /// The transaction that the statement belongs to is over for sure, and left nothing; the session goes on.
    package var isRolledBack = false

    /// MariaDB's own error.
    package init(number: UInt16, state: String, message: [UInt8]) {
        self.code = .database(number)
        self.state = state
        self.message = message
    }

    /// An error of the node: what was refused or failed, why, and what to do next.
    package init(_ code: ProtocolErrorCode, _ message: String) {
        self.code = .node(code)
        self.state = code.state
        self.message = Array(message.utf8)
    }

    package init(code: Code, state: String, message: [UInt8]) {
        self.code = code
        self.state = state
        self.message = message
    }

    /// The same error, and in parentheses what it is about.
    package func adding(_ words: String) -> ReplyError {
        var error = ReplyError(code: code, state: state, message: message + Array(" (\(words))".utf8))
        error.isRolledBack = isRolledBack
        return error
    }

    package var text: String { String(decoding: message, as: UTF8.self) }

    /// Code and message.
    package var words: String {
        switch code {
        case .database(let number): "\(number): \(text)"
        case .node(let word): "\(word.rawValue): \(text)"
        }
    }
}
