import ClusterModel
import Dispatch
import Glibc
import TextProtocol

/// Runs an interactive or scripted console session. Blocks the calling thread. Installs no signal handler if it runs
/// inside a node.
///
/// Returns the exit code: 0 on success, or 1 if a statement failed or the node was unreachable.
package func runConsole(_ options: ConsoleOptions) -> Int32 {
    var console = Console(options, input: 0, out: Output(1), errors: Output(2))
    return console.run()
}

/// The console's state between statements.
struct Console {
    private let options: ConsoleOptions
    private let inputDescriptor: Int32
    private let standardOutput: Output
    private let standardError: Output
    private let isInteractive: Bool

    private var format: OutputFormat
    private var session: NodeSession?
    private var splitter = StatementSplitter()
    /// The name of the running script in error messages, or nil at the prompt.
    private var scriptName: String?
    private var promptRole = "node"
    /// The last successful `USE` statement, which is repeated after a reconnect.
    private var lastUseStatement: [UInt8]?
    private var failureCount = 0
    private var sourceDepth = 0
    private var failureCountBeforeSource = 0
    private static let sourceDepthMax = 16
    private var shouldExit = false

    init(_ options: ConsoleOptions, input: Int32, out: Output, errors: Output) {
        self.options = options
        self.inputDescriptor = input
        self.standardOutput = out
        self.standardError = errors
        isInteractive = options.statements.isEmpty && isatty(input) == 1 && out.isTerminal
        format = options.format ?? (out.isTerminal ? .table : .tsv)
    }

    mutating func run() -> Int32 {
        guard connect() else { return 1 }
        if let database = options.database {
            runStatement(Array("USE \(Quoting.identifier(database))".utf8), format: .tsv)
        }
        if isInteractive {
            if options.runsInsideNode { runInteractive() } else { withInterruptHandler { $0.runInteractive() } }
        } else if options.statements.isEmpty {
            scriptName = "standard input"
            runScript(from: LineInput(inputDescriptor))
        } else {
            for (index, script) in options.statements.enumerated() where !shouldExit {
                scriptName = "-e argument \(index + 1)"
                for line in Array(script.utf8).split(separator: 0x0A, omittingEmptySubsequences: false)
                where !shouldExit {
                    splitter.feed(line.last == 0x0D ? line.dropLast() : line)
                    runPieces()
                }
                splitter.endInput()
                runPieces()
            }
        }
        return failureCount > 0 ? 1 : 0
    }

    /// Whether an error has ended the sourced file. In interactive mode, that does not end the console.
    private var hasSourceFailed: Bool {
        sourceDepth > 0 && failureCount > failureCountBeforeSource && !options.continuesAfterError
    }

    /// The location of the current statement or command, or nil at the prompt.
    private var location: String? { scriptName.map { "at line \(splitter.pieceLineNumber) of \($0)" } }

    private mutating func runScript(from input: LineInput) {
        while !shouldExit, !hasSourceFailed {
            switch input.next() {
            case .line(let line):
                splitter.feed(line)
                runPieces()
            case .tooLong:
                printError(
                    """
                    a line of the input is longer than \(LineInput.lineBytesMax >> 20) MiB; it and the remaining input \
                    were not run
                    """
                )
                failureCount += 1
                if sourceDepth == 0 { shouldExit = true }
                return
            case .end:
                splitter.endInput()
                return runPieces()
            }
        }
    }

    /// Runs the statements in a file, with a separate splitter so that pending input is unaffected. Only the delimiter
    /// is shared.
    private mutating func runSourceFile(_ path: String) {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0, sourceDepth < Self.sourceDepthMax else {
            let why =
                descriptor < 0
                ? String(cString: strerror(errno)) : "source commands are already nested \(Self.sourceDepthMax) deep"
            if descriptor >= 0 { close(descriptor) }
            recordFailure()
            return printErrorWithLocation("\(path) can't be run: \(why)")
        }
        defer { close(descriptor) }
        let outer = splitter
        let outerName = scriptName
        let before = failureCountBeforeSource
        splitter = StatementSplitter()
        scriptName = path
        failureCountBeforeSource = failureCount
        splitter.delimiter = outer.delimiter
        sourceDepth += 1
        runScript(from: LineInput(descriptor))
        sourceDepth -= 1
        if failureCount > failureCountBeforeSource, !options.continuesAfterError {
            printError("the rest of \(path) was not run")
        }
        let delimiter = splitter.delimiter
        splitter = outer
        scriptName = outerName
        failureCountBeforeSource = before
        splitter.delimiter = delimiter
    }

    private mutating func runInteractive() {
        let editor = LineEditor()
        printGreeting()
        while !shouldExit {
            // Refresh the role shown in the prompt, because the master may have changed.
            if !splitter.isInStatement, session != nil { refreshRole() }
            switch editor.readLine(
                prompt: splitter.isInStatement ? "    -> " : "\(promptRole)> ",
                continues: splitter.isInStatement
            ) {
            case .typed(let text):
                // A statement recalled from the history may have several lines.
                for line in text.split(separator: 0x0A, omittingEmptySubsequences: false) {
                    splitter.feed(line)
                    runPieces(editor: editor)
                }
            case .cancelled: splitter.discardStatement()
            case .end:
                standardOutput.write("\n")
                standardOutput.flush()
                guard options.runsInsideNode, waitAndReopen() else { return }
            }
        }
    }

    /// Waits for Enter and then reconnects. The node keeps running in this terminal, so anything else that is typed is
    /// read and discarded.
    private mutating func waitAndReopen() -> Bool {
        session = nil
        splitter.discardStatement()
        printError(
            """
            The console is closed, but the node is still running. Press Enter to reopen the console, or Ctrl-C to stop \
            the node.
            """
        )
        var byte: UInt8 = 0
        while true {
            let count = read(inputDescriptor, &byte, 1)
            if count == 1, byte == 0x0A { break }
            // A read of 0 bytes means either Ctrl-D or a closed terminal. `tcgetattr` fails only if the terminal is
            // closed.
            var terminal = termios()
            if count == 0, tcgetattr(inputDescriptor, &terminal) != 0 { return false }
            if count < 0, errno != EINTR { return false }
        }
        return connect()
    }

    /// Runs `body` with a Ctrl-C handler that cancels the running statement or the current line, or closes the console
    /// on an empty line.
    private mutating func withInterruptHandler(_ body: (inout Console) -> Void) {
        signal(SIGINT, SIG_IGN)
        let interrupts = DispatchSource.makeSignalSource(signal: SIGINT, queue: .global())
        interrupts.setEventHandler { if !PromptLine.shared.handleInterrupt() { PromptLine.shared.closePrompt() } }
        interrupts.activate()
        body(&self)
        interrupts.cancel()
        signal(SIGINT, SIG_DFL)
    }

    private func printGreeting() {
        let kind: String = promptRole == "node" ? "a node" : "the cluster's \(promptRole)"
        standardOutput.write("Connected to \(options.endpoint), which is \(kind). ")
        standardOutput.write("A statement ends with ; or \\G, .help lists the commands.\n")
        standardOutput.write(
            options.runsInsideNode
                ? "Ctrl-C clears the line, or stops the node if the line is empty.\n"
                : "Ctrl-C ends a statement, or clears the line; Ctrl-D or \\q closes the console.\n"
        )
        standardOutput.flush()
    }

    private func printErrorWithLocation(_ text: String) { printError(location.map { "\(text) (\($0))" } ?? text) }

    private func printError(_ text: String) {
        standardOutput.flush()
        standardError.write(text + "\n")
        standardError.flush()
    }
}

// MARK: Statements and commands
extension Console {
    /// Runs the pieces that the splitter can complete, and adds them to the editor's history.
    private mutating func runPieces(editor: LineEditor? = nil) {
        while !shouldExit, !hasSourceFailed, !standardOutput.hasWriteFailed {
            let dialect = session?.dialect ?? SQLDialect()
            guard let piece = splitter.next(in: dialect) else { break }
            if let editor, let text = piece.historyText { editor.addToHistory(text) }
            switch piece {
            case .quit: shouldExit = true
            case .source(let path): runSourceFile(path)
            case .tooLong:
                recordFailure()
                printErrorWithLocation(
                    "a statement is longer than \(splitter.statementBytesMax >> 20) MiB; it was not run"
                )
            case .ignored(let message): printErrorWithLocation(message)
            case .refused(let message):
                recordFailure()
                printErrorWithLocation(message)
            case .statement(let text, let vertical):
                runStatement(text, format: vertical && format != .json ? .vertical : format)
            case .command(let text): runCommand(text)
            }
        }
        if standardOutput.hasWriteFailed { shouldExit = true }
    }

    /// Counts a failure and, without `--force`, stops a script, because later statements may depend on the failed one.
    private mutating func recordFailure() {
        failureCount += 1
        if !isInteractive, !options.continuesAfterError { shouldExit = true }
    }

    private mutating func runStatement(_ text: [UInt8], format: OutputFormat) {
        guard send(text, format: format, location: location) else { return splitter.discardBatch() }
        guard session?.dialect.mayBeChanged(by: text) == true else { return }
        if case .lost(let reason)? = session?.refreshDialect() {
            handleConnectionLoss(reason)
            splitter.discardBatch()
        }
    }

    private mutating func runCommand(_ text: [UInt8]) {
        switch text.lowercasedFirstWord {
        case ".format": setFormat(String(decoding: text.dropFirst(7).trimmed, as: UTF8.self))
        case ".sql", ".link":
            recordFailure()
            printError("the console does not need \(text.lowercasedFirstWord): statements can span multiple lines")
        default:
            // A command in an `-e` argument needs no location.
            let isInArgument = !options.statements.isEmpty && sourceDepth == 0
            let hasSucceeded = send(text, format: format, location: isInArgument ? nil : location)
            if hasSucceeded, text.lowercasedFirstWord == ".reset" { session?.dialect = SQLDialect() }
        }
    }

    private mutating func setFormat(_ name: String) {
        guard let chosen = OutputFormat(rawValue: name) else {
            recordFailure()
            return printError(
                """
                the console's formats are \(OutputFormat.allCases.map(\.rawValue).joined(separator: ", ")); write: \
                .format table
                """
            )
        }
        format = chosen
        if case .lost(let reason)? = session?.setJSON(chosen == .json) { handleConnectionLoss(reason) }
    }

    /// Sends a request and prints its reply. Returns whether it succeeded.
    private mutating func send(_ request: [UInt8], format: OutputFormat, location: String?) -> Bool {
        if let reason = session?.disconnectReason() {
            handleConnectionLoss(reason)
            if isInteractive, connect() { reportNewSession() }
            failureCount += 1
            printErrorWithLocation("the statement was not run; send it again")
            return false
        }
        if session == nil {
            guard connect() else { return false }
            reportNewSession()
        }
        guard let session else { return false }
        var outcome = NodeSession.Outcome.succeeded
        let isCancelled = PromptLine.shared.runCancellable(cancel: session.interruptHandler) {
            outcome =
                self.session?.run(
                    request,
                    format: format,
                    location: location,
                    out: standardOutput,
                    errors: standardError
                ) ?? outcome
        }
        switch outcome {
        case .succeeded:
            if request[...].lowercasedFirstWord == "use", !request.contains(0x0A) { lastUseStatement = request }
        case .failed:
            recordFailure()
            // A JSON reply is copied unchanged, so the location needs a line of its own.
            if session.repliesInJSON, let location { printError("the failed statement is \(location)") }
        case .lost(let reason):
            handleConnectionLoss(isCancelled ? "Ctrl-C ended the statement" : reason)
            printError("whether the statement took effect is not known")
            if let location { printError("the statement is \(location)") }
            if isInteractive, connect() { reportNewSession() }
        }
        return outcome == .succeeded
    }
}

// MARK: The connection
extension Console {
    /// Opens a session. On failure, prints the error and returns false.
    private mutating func connect() -> Bool {
        guard openSession(options.endpoint), !options.connectsToMaster || connectToMaster() else { return false }
        if isInteractive { refreshRole() }
        if case .lost(let reason)? = session?.setJSON(format == .json) {
            handleConnectionLoss(reason)
            return false
        }
        // Restore the previous session's default database.
        if let lastUseStatement { _ = session?.sendCommand(String(decoding: lastUseStatement, as: UTF8.self)) }
        return session != nil
    }

    private mutating func openSession(_ place: NodeEndpoint) -> Bool {
        do {
            session = try NodeSession.open(place, options.tls)
        } catch {
            failureCount += 1
            printError("cannot connect to \(place): \(error.reason); is a node running there?")
            return false
        }
        return authenticate()
    }

    /// Asks the connected node for the master's address and connects to it, unless the node is the master itself.
    private mutating func connectToMaster() -> Bool {
        guard let reply = session?.sendCommand(".role"), case .ok(let pairs) = reply else {
            failureCount += 1
            printError("\(options.endpoint) did not report the master's address")
            return false
        }
        if pairs["role"] == "master" { return true }
        guard let master = pairs["master"].flatMap({ NodeAddress($0) }) else {
            failureCount += 1
            printError("there is no master now; run .status on \(options.endpoint) for details")
            return false
        }
        return openSession(.address(master))
    }

    private mutating func authenticate() -> Bool {
        guard let user = options.user else { return true }
        let password = options.password ?? (isInteractive ? promptForPassword(of: user) : "")
        switch session?.sendCommand(".auth \(user) \(password)") {
        case .ok?: return true
        case .some(let reply):
            session = nil
            shouldExit = true
            failureCount += 1
            printError(
                """
                \(options.endpoint) rejected the login of \(user): \
                \(Self.errorMessage(of: reply) ?? "it gave no reason")
                """
            )
        case nil: handleConnectionLoss("the node closed it")
        }
        return false
    }

    private func promptForPassword(of user: String) -> String {
        getpass("Password for \(user): ").map { String(cString: $0) } ?? ""
    }

    /// Updates `promptRole` by sending `.ping`, which requires no authentication.
    private mutating func refreshRole() {
        guard let session, !session.repliesInJSON || self.session?.setJSON(false) == .succeeded else { return }
        switch self.session?.sendCommand(".ping") {
        case .ok(let pairs)?: promptRole = pairs["role"] ?? "node"
        case .some(let reply): handleConnectionLoss(Self.errorMessage(of: reply) ?? "the node does not answer .ping")
        case nil: handleConnectionLoss("the node closed it")
        }
        if session.repliesInJSON { _ = self.session?.setJSON(true) }
    }

    private static func errorMessage(of reply: ReplyEvent) -> String? {
        guard case .error(let failure) = reply else { return nil }
        return "\(failure.code) \(String(decoding: DisplayText(failure.message).bytes, as: UTF8.self))"
    }

    private mutating func handleConnectionLoss(_ reason: String) {
        session = nil
        promptRole = "not connected"
        failureCount += 1
        // A script stops, because later statements may depend on the lost session's state.
        shouldExit = !isInteractive
        printError("the connection to \(options.endpoint) is lost: \(reason)")
    }

    private func reportNewSession() {
        printError(
            """
            reconnected with a new session: the previous session's transactions, variables, locks and temporary tables \
            are lost
            """
        )
    }
}

extension StatementSplitter.Piece {
    fileprivate var historyText: [UInt8]? {
        switch self {
        case .statement(let text, let vertical): text + Array((vertical ? "\\G" : ";").utf8)
        case .command(let text): text
        case .tooLong, .ignored, .refused, .quit: nil
        case .source(let path): Array("source \(path)".utf8)
        }
    }
}
