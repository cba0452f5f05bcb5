/// An error that is returned to a client.
package struct ReplyError: Error, Equatable, Sendable {
    package enum Code: Equatable, Sendable {
        /// A MariaDB error number.
        case database(UInt16)
        case node(ProtocolErrorCode)
    }

    package let code: Code
    /// The SQLSTATE: five characters.
    package let sqlState: String
    /// Arbitrary bytes, usually UTF-8. Control characters are sent as spaces.
    package let message: [UInt8]
    /// Whether the statement's transaction is known to have been rolled back completely. The session remains usable.
    package var isRolledBack = false

    /// Creates an error that originated in MariaDB.
    package init(number: UInt16, state: String, message: [UInt8]) {
        self.code = .database(number)
        self.sqlState = state
        self.message = message
    }

    /// Creates an error that originated in the node. The message says what failed, why, and what to do next.
    package init(_ code: ProtocolErrorCode, _ message: String) {
        self.code = .node(code)
        self.sqlState = code.sqlState
        self.message = Array(message.utf8)
    }

    package init(code: Code, state: String, message: [UInt8]) {
        self.code = code
        self.sqlState = state
        self.message = message
    }

    /// Returns the same error with context appended to its message in parentheses.
    package func addingContext(_ explanation: String) -> ReplyError {
        var error = ReplyError(code: code, state: sqlState, message: message + Array(" (\(explanation))".utf8))
        error.isRolledBack = isRolledBack
        return error
    }

    package var messageText: String { String(decoding: message, as: UTF8.self) }

    /// The error formatted as `code: message`.
    package var codeAndMessage: String {
        switch code {
        case .database(let number): "\(number): \(messageText)"
        case .node(let word): "\(word.rawValue): \(messageText)"
        }
    }
}
