import ClusterModel
import Dispatch
import Glibc
import TextProtocol

/// Runs an interactive or scripted console session. Blocks the calling thread. Installs no signal handler if it runs inside a node.
///
/// Returns the exit code: 0 on success, or 1 if a statement failed or the node was unreachable.
package func runConsole(_ options: ConsoleOptions) -> Int32 {
    var console = Console(options, input: 0, out: Output(1), errors: Output(2))
    return console.run()
}

/// The console's state between statements.
struct Console {
    private let options: ConsoleOptions
    private let input: Int32
    private let out: Output
    private let errors: Output
    private let isInteractive: Bool

    private var format: OutputFormat
    private var session: NodeSession?
    private var splitter = StatementSplitter()
    private var role = "node"
    /// The last successful `USE` statement, which is repeated after a reconnect.
    private var database: [UInt8]?
    private var failures = 0
    private var sourceDepth = 0
    private var failuresBefore = 0
    private static let sourceDepthMax = 16
    private var isOver = false

    init(_ options: ConsoleOptions, input: Int32, out: Output, errors: Output) {
        self.options = options
        self.input = input
        self.out = out
        self.errors = errors
        isInteractive = options.statements.isEmpty && isatty(input) == 1 && out.isTerminal
        format = options.format ?? (out.isTerminal ? .table : .tsv)
    }

    mutating func run() -> Int32 {
        guard connect() else { return 1 }
        if isInteractive {
            if options.insideNode { runInteractive() } else { withInterrupts { $0.runInteractive() } }
        } else if options.statements.isEmpty {
            runScript(from: LineInput(input))
        } else {
            for statement in options.statements where !isOver {
                for line in statement.utf8.split(separator: 0x0A, omittingEmptySubsequences: false) { run(splitter.add(line)) }
                run(splitter.finish().map { [$0] } ?? [])
            }
        }
        return failures > 0 ? 1 : 0
    }

    private mutating func runScript(from input: LineInput) {
        while !isOver {
            switch input.next() {
            case .line(let line): run(splitter.add(line))
            case .tooLong:
                report("a line of the input is longer than \(LineInput.lineBytesMax >> 20) MiB; it and the remaining input were not run")
                failures += 1
                if sourceDepth == 0 { isOver = true }
                return
            case .end: return run(splitter.finish().map { [$0] } ?? [])
            }
            // In interactive mode, an error ends the sourced file but not the console.
            if sourceDepth > 0, failures > failuresBefore, !options.goesOn { return }
        }
    }

    /// Runs the statements in a file, with a separate splitter so that pending input is unaffected.
    private mutating func source(_ path: String) {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0, sourceDepth < Self.sourceDepthMax else {
            let why = descriptor < 0 ? String(cString: strerror(errno)) : "source commands are already nested \(Self.sourceDepthMax) deep"
            if descriptor >= 0 { close(descriptor) }
            failed()
            return report("\(path) can't be run: \(why)")
        }
        defer { close(descriptor) }
        let (outer, before) = (splitter, failuresBefore)
        (splitter, failuresBefore) = (StatementSplitter(), failures)
        sourceDepth += 1
        runScript(from: LineInput(descriptor))
        sourceDepth -= 1
        if failures > failuresBefore, !options.goesOn { report("the rest of \(path) was not run") }
        (splitter, failuresBefore) = (outer, before)
    }

    private mutating func runInteractive() {
        let editor = LineEditor()
        greet()
        while !isOver {
            // Refresh the role shown in the prompt, because the master may have changed.
            if !splitter.isInStatement, session != nil { refreshRole() }
            switch editor.readLine(prompt: splitter.isInStatement ? "    -> " : "\(role)> ", continues: splitter.isInStatement) {
            case .typed(let text):
                // A statement recalled from the history may have several lines.
                for line in text.split(separator: 0x0A, omittingEmptySubsequences: false) {
                    let pieces = splitter.add(line)
                    for piece in pieces { piece.text.map(editor.remember) }
                    run(pieces)
                }
            case .cancelled: splitter.cancel()
            case .end:
                out.write("\n")
                out.flush()
                guard options.insideNode, waitAndReopen() else { return }
            }
        }
    }

    /// Waits for Enter and then reconnects. The node keeps running in this terminal, so anything else that is typed is read and discarded.
    private mutating func waitAndReopen() -> Bool {
        session = nil
        splitter.cancel()
        report("The console is closed, but the node is still running. Press Enter to reopen the console, or Ctrl-C to stop the node.")
        var byte: UInt8 = 0
        while true {
            let count = read(input, &byte, 1)
            if count == 1, byte == 0x0A { break }
            // A read of 0 bytes means either Ctrl-D or a closed terminal. `tcgetattr` fails only if the terminal is closed.
            var terminal = termios()
            if count == 0, tcgetattr(input, &terminal) != 0 { return false }
            if count < 0, errno != EINTR { return false }
        }
        return connect()
    }

    /// Runs `body` with a Ctrl-C handler that cancels the running statement or the current line, or closes the console on an empty line.
    private mutating func withInterrupts(_ body: (inout Console) -> Void) {
        signal(SIGINT, SIG_IGN)
        let interrupts = DispatchSource.makeSignalSource(signal: SIGINT, queue: .global())
        interrupts.setEventHandler { if !PromptLine.shared.interrupt() { PromptLine.shared.end() } }
        interrupts.activate()
        body(&self)
        interrupts.cancel()
        signal(SIGINT, SIG_DFL)
    }

    private func greet() {
        out.write("Connected to \(options.place), which is \(role == "node" ? "a node" : "the cluster's \(role)" ). ")
        out.write("A statement ends with ; or \\G, .help lists the commands.\n")
        out.write(
            options.insideNode
                ? "Ctrl-C clears the line, or stops the node if the line is empty.\n"
                : "Ctrl-C ends a statement, or clears the line; Ctrl-D or \\q closes the console.\n")
        out.flush()
    }

    private func report(_ text: String) {
        out.flush()
        errors.write(text + "\n")
        errors.flush()
    }
}

// MARK: Statements and commands
extension Console {
    private mutating func run(_ pieces: [StatementSplitter.Piece]) {
        for piece in pieces where !isOver && !out.isBroken {
            switch piece {
            case .quit: isOver = true
            case .source(let path): source(path)
            case .tooLong:
                failed()
                report("a statement is longer than \(splitter.statementBytesMax >> 20) MiB; it was not run")
            case .statement(let text, let vertical): send(text, format: vertical && format != .json ? .vertical : format)
            case .command(let text): runCommand(text)
            }
        }
        if out.isBroken { isOver = true }
    }

    /// Counts a failure and, without `--force`, stops a script, because later statements may depend on the failed one.
    private mutating func failed() {
        failures += 1
        if !isInteractive, !options.goesOn { isOver = true }
    }

    private mutating func runCommand(_ text: [UInt8]) {
        switch text.lowercasedWord {
        case ".format": setFormat(String(decoding: text.dropFirst(7).trimmed, as: UTF8.self))
        case ".sql", ".link":
            failed()
            report("the console does not need \(text.lowercasedWord): statements can span multiple lines")
        default: send(text, format: format)
        }
    }

    private mutating func setFormat(_ name: String) {
        guard let chosen = OutputFormat(rawValue: name) else {
            failed()
            return report("the console's formats are \(OutputFormat.allCases.map(\.rawValue).joined(separator: ", ")); write: .format table")
        }
        format = chosen
        if case .lost(let reason)? = session?.setJSON(chosen == .json) { lost(reason) }
    }

    private mutating func send(_ request: [UInt8], format: OutputFormat) {
        if let reason = session?.disconnectReason() {
            lost(reason)
            if isInteractive, connect() { reportNewSession() }
            failures += 1
            return report("the statement was not run; send it again")
        }
        if session == nil {
            guard connect() else { return }
            reportNewSession()
        }
        guard let session else { return }
        var outcome = NodeSession.Outcome.succeeded
        let isCancelled = PromptLine.shared.running(cancel: session.interrupter) {
            outcome = self.session?.run(request, format: format, out: out, errors: errors) ?? outcome
        }
        switch outcome {
        case .succeeded: if request[...].lowercasedWord == "use", !request.contains(0x0A) { database = request }
        case .failed: failed()
        case .lost(let reason):
            lost(isCancelled ? "Ctrl-C ended the statement" : reason)
            report("whether the statement took effect is not known")
            if isInteractive, connect() { reportNewSession() }
        }
    }
}

// MARK: The connection
extension Console {
    /// Opens a session. On failure, prints the error and returns false.
    private mutating func connect() -> Bool {
        guard reach(options.place), !options.onMaster || connectToMaster() else { return false }
        if isInteractive { refreshRole() }
        if case .lost(let reason)? = session?.setJSON(format == .json) {
            lost(reason)
            return false
        }
        // Restore the previous session's default database.
        if let database { _ = session?.ask(String(decoding: database, as: UTF8.self)) }
        return session != nil
    }

    private mutating func reach(_ place: NodeEndpoint) -> Bool {
        do {
            session = try NodeSession.open(place, options.tls)
        } catch {
            failures += 1
            report("cannot connect to \(place): \(error.reason); is a node running there?")
            return false
        }
        return authenticate()
    }

    /// Asks the connected node for the master's address and connects to it, unless the node is the master itself.
    private mutating func connectToMaster() -> Bool {
        guard let reply = session?.ask(".role"), case .ok(let pairs) = reply else {
            failures += 1
            report("\(options.place) did not report the master's address")
            return false
        }
        if pairs["role"] == "master" { return true }
        guard let master = pairs["master"].flatMap({ NodeAddress($0) }) else {
            failures += 1
            report("there is no master now; run .status on \(options.place) for details")
            return false
        }
        return reach(.address(master))
    }

    private mutating func authenticate() -> Bool {
        guard let user = options.user else { return true }
        let password = options.password ?? (isInteractive ? promptForPassword(of: user) : "")
        switch session?.ask(".auth \(user) \(password)") {
        case .ok?: return true
        case .some(let reply):
            (session, isOver) = (nil, true)
            failures += 1
            report("\(options.place) rejected the login of \(user): \(Self.message(of: reply) ?? "it gave no reason")")
        case nil: lost("the node closed it")
        }
        return false
    }

    private func promptForPassword(of user: String) -> String {
        getpass("Password for \(user): ").map { String(cString: $0) } ?? ""
    }

    /// Updates `promptRole` by sending `.ping`, which requires no authentication.
    private mutating func refreshRole() {
        guard let session, !session.isJSON || self.session?.setJSON(false) == .succeeded else { return }
        switch self.session?.ask(".ping") {
        case .ok(let pairs)?: role = pairs["role"] ?? "node"
        case .some(let reply): lost(Self.message(of: reply) ?? "the node does not answer .ping")
        case nil: lost("the node closed it")
        }
        if session.isJSON { _ = self.session?.setJSON(true) }
    }

    private static func message(of reply: ReplyEvent) -> String? {
        guard case .error(let failure) = reply else { return nil }
        return "\(failure.code) \(String(decoding: DisplayText(failure.message).bytes, as: UTF8.self))"
    }

    private mutating func lost(_ reason: String) {
        session = nil
        role = "not connected"
        failures += 1
        // A script stops, because later statements may depend on the lost session's state.
        isOver = !isInteractive
        report("the connection to \(options.place) is lost: \(reason)")
    }

    private func reportNewSession() {
        report("reconnected with a new session: the previous session's transactions, variables, locks and temporary tables are lost")
    }
}

extension StatementSplitter.Piece {
    fileprivate var text: [UInt8]? {
        switch self {
        case .statement(let text, let vertical): text + Array((vertical ? "\\G" : ";").utf8)
        case .command(let text): text
        case .tooLong, .quit: nil
        case .source(let path): Array("source \(path)".utf8)
        }
    }
}
