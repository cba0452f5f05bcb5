import SessionMachine
import StatementGate

/// A request of several statements whose reply has not ended. Each statement runs as if the client had sent it alone.
final class SplitRequest {
    /// All statements have the request's number, so a KILL of the request reaches each of them.
    let number: UInt64
    /// The options that a node of release 0.4.0 has sent for the whole request.
    let options: RunOptions
    /// Whether a switchover waits for the whole request. A node of release 0.4.0 cannot send the rest of it to the next
    /// master.
    let delaysSwitchover: Bool
    /// Whether a statement has been answered, and the next has not begun.
    private(set) var isBetweenStatements: Bool = true
    private(set) var isAtFirstStatement: Bool = true
    private var splitter: RequestSplitter

    init(_ splitter: RequestSplitter, number: UInt64, options: RunOptions, delaysSwitchover: Bool) {
        self.splitter = splitter
        self.number = number
        self.options = options
        self.delaysSwitchover = delaysSwitchover
    }

    var hasMoreStatements: Bool { !splitter.isAtEnd }

    func beginNextStatement(mode: LexicalMode) -> [UInt8] {
        isBetweenStatements = false
        return splitter.nextStatement(mode: mode)
    }

    func statementSucceeded() {
        isBetweenStatements = true
        isAtFirstStatement = false
    }
}
