package import ClusterModel
import Console
import Glibc
package import JSONCoding
import SystemIO
import Telemetry

/// The reason why a subcommand failed, with its exit code.
package struct CommandFailure: Error {
    package enum Code: Int32, Sendable { case failed = 1, usage = 2, unavailable = 3 }

    package let message: String
    package let code: Code
    /// The error with which a node has refused the command, if that is the cause.
    package var refusal: ProtocolErrorCode?

    package init(_ message: String, _ code: Code = .failed) {
        self.message = message
        self.code = code
    }
}

/// The output of a subcommand. With `--json`, standard output gets exactly one JSON value, and text for people goes to
/// standard error.
package final class Terminal {
    package let printsJSON: Bool
    private var lastProgress: (text: String, time: ContinuousClock.Instant)?

    package init(printsJSON: Bool) { self.printsJSON = printsJSON }

    private static func write(_ text: String, to descriptor: Int32) {
        try? FileIO.write(Array(text.utf8), to: descriptor)
    }

    package func say(_ lines: [String]) {
        endProgress()
        Self.write(lines.map { printableLine($0) + "\n" }.joined(), to: printsJSON ? STDERR_FILENO : STDOUT_FILENO)
    }

    package func say(_ line: String) { say([line]) }

    package func warn(_ line: String) { note("warning: " + line) }

    /// Adds to a result that scripts read from standard output.
    package func note(_ line: String) {
        endProgress()
        Self.write(printableLine(line) + "\n", to: STDERR_FILENO)
    }

    /// Prints a subcommand's result in the chosen form.
    package func result(_ lines: [String], json: JSON) {
        endProgress()
        if printsJSON { Self.write(json.encodedText + "\n", to: STDOUT_FILENO) } else { say(lines) }
    }

    /// Ends a command whose work is done already. That is a failure unless the operator has given `--if-needed`.
    package func reportNoChange(_ reason: String, isAccepted: Bool, fields: [(String, JSON)] = [])
        throws(CommandFailure)
    {
        guard isAccepted else {
            throw CommandFailure("nothing was changed, because \(reason); --if-needed accepts that")
        }
        result(["Nothing was changed, because \(reason)."], json: .object(fields + [("changed", .boolean(false))]))
    }

    package func report(_ failure: CommandFailure) {
        if printsJSON { result([], json: .object([("error", .text(failure.message))])) }
        endProgress()
        Self.write(
            "ddbnode: " + failure.message.split(separator: "\n").map { printableLine(String($0)) + "\n" }.joined(),
            to: STDERR_FILENO
        )
    }

    /// Shows a line that replaces the previous one. If standard error is not a terminal, it gets at most one line in
    /// two seconds.
    package func progress(_ text: String) {
        let isTerminal = isatty(STDERR_FILENO) == 1
        if let last = lastProgress, last.text == text || !isTerminal && last.time.duration(to: .now) < .seconds(2) {
            return
        }
        lastProgress = (text, .now)
        Self.write(
            isTerminal ? "\r\u{1B}[K  " + printableLine(text).prefix(76) : "  " + printableLine(text) + "\n",
            to: STDERR_FILENO
        )
    }

    private func endProgress() {
        if lastProgress.take() != nil, isatty(STDERR_FILENO) == 1 { Self.write("\r\u{1B}[K", to: STDERR_FILENO) }
    }

    /// Returns only if the operator agrees.
    package func confirm() throws(CommandFailure) {
        Self.write("Continue? [y/N] ", to: STDERR_FILENO)
        guard let answer = readLine() else {
            Self.write("\n", to: STDERR_FILENO)
            throw CommandFailure(
                "nothing was changed, because there was no answer; add --yes to run without the question",
                .usage
            )
        }
        guard ["y", "yes"].contains(answer.lowercased().filter { !$0.isWhitespace }) else {
            throw CommandFailure("nothing was changed")
        }
    }
}
