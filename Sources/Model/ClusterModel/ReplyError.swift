/// An error that is returned to a client.
package struct ReplyError: Error, Equatable, Sendable, CustomStringConvertible {
    package enum Code: Equatable, Sendable {
        /// A MariaDB error number.
        case database(UInt16)
        case node(ProtocolErrorCode)
    }

    /// An error is rare, but many states and events on the statement path have room for one. The reference keeps those
    /// small.
    private final class Contents: Equatable, Sendable {
        let code: Code
        let sqlState: String
        let message: [UInt8]

        init(_ code: Code, _ sqlState: String, _ message: [UInt8]) {
            self.code = code
            self.sqlState = sqlState
            self.message = message
        }

        static func == (one: Contents, other: Contents) -> Bool {
            one.code == other.code && one.sqlState == other.sqlState && one.message == other.message
        }
    }

    private let contents: Contents
    /// Whether the statement's transaction is known to have been rolled back completely. The session remains usable.
    package var isRolledBack = false

    package var code: Code { contents.code }
    /// The SQLSTATE: five characters.
    package var sqlState: String { contents.sqlState }
    /// Arbitrary bytes, usually UTF-8. Control characters are sent as spaces.
    package var message: [UInt8] { contents.message }

    /// Creates an error that originated in MariaDB.
    package init(number: UInt16, state: String, message: [UInt8]) {
        self.init(code: .database(number), state: state, message: message)
    }

    /// Creates an error that originated in the node. The message says what failed, why, and what to do next.
    package init(_ code: ProtocolErrorCode, _ message: String) {
        self.init(code: .node(code), state: code.sqlState, message: Array(message.utf8))
    }

    package init(code: Code, state: String, message: [UInt8]) { contents = Contents(code, state, message) }

    /// Returns the same error with context appended to its message in parentheses.
    package func addingContext(_ explanation: String) -> ReplyError {
        var error = ReplyError(code: code, state: sqlState, message: message + Array(" (\(explanation))".utf8))
        error.isRolledBack = isRolledBack
        return error
    }

    package var description: String { codeAndMessage }
    package var messageText: String { String(decoding: message, as: UTF8.self) }

    /// The error formatted as `code: message`.
    package var codeAndMessage: String {
        switch code {
        case .database(let number): "\(number): \(messageText)"
        case .node(let word): "\(word.rawValue): \(messageText)"
        }
    }
}
