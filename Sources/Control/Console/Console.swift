import ClusterModel
import Dispatch
import Glibc
import TextProtocol

/// Talks with a node for a person or a script until there is no more to say. Blocks its thread; sets no signal handler inside a node.
///
/// Returns the exit code: 0, or 1 when a statement failed or the node could not be reached.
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
    /// A person types.
    private let isInteractive: Bool

    private var format: OutputFormat
    private var session: NodeSession?
    private var splitter = StatementSplitter()
    /// What the prompt says the node is.
    private var role = "node"
    /// The last USE.
    private var database: [UInt8]?
    private var failures = 0
    /// Files that run each other.
    private var sourceDepth = 0
    private var failuresBefore = 0
    private static let sourceDepthMax = 16
    /// For scripts: nothing more is to be run.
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
            if options.insideNode { converse() } else { withInterrupts { $0.converse() } }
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
                complain("a line of the input is longer than \(LineInput.lineBytesMax >> 20) MiB; it and what follows was not run")
                failures += 1
                if sourceDepth == 0 { isOver = true }
                return
            case .end: return run(splitter.finish().map { [$0] } ?? [])
            }
            // Typed, `source` ends at the first error; the prompt goes on.
            if sourceDepth > 0, failures > failuresBefore, !options.goesOn { return }
        }
    }

    /// Runs the statements of a file, with what was begun before it apart.
    private mutating func source(_ path: String) {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0, sourceDepth < Self.sourceDepthMax else {
            let why = descriptor < 0 ? String(cString: strerror(errno)) : "\(Self.sourceDepthMax) files run each other already"
            if descriptor >= 0 { close(descriptor) }
            failed()
            return complain("\(path) can't be run: \(why)")
        }
        defer { close(descriptor) }
        let (outer, before) = (splitter, failuresBefore)
        (splitter, failuresBefore) = (StatementSplitter(), failures)
        sourceDepth += 1
        runScript(from: LineInput(descriptor))
        sourceDepth -= 1
        if failures > failuresBefore, !options.goesOn { complain("the rest of \(path) was not run") }
        (splitter, failuresBefore) = (outer, before)
    }

    private mutating func converse() {
        let editor = LineEditor()
        greet()
        while !isOver {
            // The master may have changed since.
            if !splitter.isInStatement, session != nil { askRole() }
            switch editor.readLine(prompt: splitter.isInStatement ? "    -> " : "\(role)> ", continues: splitter.isInStatement) {
            case .typed(let text):
                // A statement taken from the history may have several lines.
                for line in text.split(separator: 0x0A, omittingEmptySubsequences: false) {
                    let pieces = splitter.add(line)
                    for piece in pieces { piece.text.map(editor.remember) }
                    run(pieces)
                }
            case .cancelled: splitter.cancel()
            case .end:
                out.write("\n")
                out.flush()
                guard options.insideNode, opensAgain() else { return }
            }
        }
    }

    /// The node runs on in this terminal: what is typed into it must go somewhere.
    private mutating func opensAgain() -> Bool {
        session = nil
        splitter.cancel()
        complain("The console is closed, and the node runs on. Enter opens the console again, Ctrl-C stops the node.")
        var byte: UInt8 = 0
        while true {
            let count = read(input, &byte, 1)
            if count == 1, byte == 0x0A { break }
            // Ctrl-D again; a terminal that is gone has no settings.
            var terminal = termios()
            if count == 0, tcgetattr(input, &terminal) != 0 { return false }
            if count < 0, errno != EINTR { return false }
        }
        return connect()
    }

    /// Has Ctrl-C give up the statement that runs or the line that is typed; on an empty line it closes the console.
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
                ? "Ctrl-C clears the line, or stops the node where there is none.\n"
                : "Ctrl-C ends a statement, or clears the line; Ctrl-D or \\q closes the console.\n")
        out.flush()
    }

    private func complain(_ text: String) {
        out.flush()
        errors.write(text + "\n")
        errors.flush()
    }
}

// Statements and commands.
extension Console {
    private mutating func run(_ pieces: [StatementSplitter.Piece]) {
        for piece in pieces where !isOver && !out.isBroken {
            switch piece {
            case .quit: isOver = true
            case .source(let path): source(path)
            case .tooLong:
                failed()
                complain("a statement is longer than \(splitter.statementBytesMax >> 20) MiB; it was not run")
            case .statement(let text, let vertical): send(text, format: vertical && format != .json ? .vertical : format)
            case .command(let text): runCommand(text)
            }
        }
        if out.isBroken { isOver = true }
    }

    /// What follows in a script may rest on what did not come about.
    private mutating func failed() {
        failures += 1
        if !isInteractive, !options.goesOn { isOver = true }
    }

    private mutating func runCommand(_ text: [UInt8]) {
        switch text.lowercasedWord {
        case ".format": setFormat(String(decoding: text.dropFirst(7).trimmed, as: UTF8.self))
        case ".sql", ".link":
            failed()
            complain("the console does not need \(text.lowercasedWord): a statement may have as many lines as it likes")
        default: send(text, format: format)
        }
    }

    private mutating func setFormat(_ name: String) {
        guard let chosen = OutputFormat(rawValue: name) else {
            failed()
            return complain("the console's formats are \(OutputFormat.allCases.map(\.rawValue).joined(separator: ", ")); write: .format table")
        }
        format = chosen
        if case .lost(let reason)? = session?.setJSON(chosen == .json) { lost(reason) }
    }

    private mutating func send(_ request: [UInt8], format: OutputFormat) {
        if let reason = session?.reasonGone() {
            lost(reason)
            if isInteractive, connect() { tellNewSession() }
            failures += 1
            return complain("the statement was not run; send it again")
        }
        if session == nil {
            guard connect() else { return }
            tellNewSession()
        }
        guard let session else { return }
        var outcome = NodeSession.Outcome.succeeded
        let isCancelled = PromptLine.shared.running(cancel: session.breaker) {
            outcome = self.session?.run(request, format: format, out: out, errors: errors) ?? outcome
        }
        switch outcome {
        case .succeeded: if request[...].lowercasedWord == "use", !request.contains(0x0A) { database = request }
        case .failed: failed()
        case .lost(let reason):
            lost(isCancelled ? "Ctrl-C ended the statement" : reason)
            complain("whether the statement took effect is not known")
            if isInteractive, connect() { tellNewSession() }
        }
    }
}

// The connection.
extension Console {
    /// Opens the session; false when that fails, which has been told then.
    private mutating func connect() -> Bool {
        guard reach(options.place), !options.onMaster || goToMaster() else { return false }
        if isInteractive { askRole() }
        if case .lost(let reason)? = session?.setJSON(format == .json) {
            lost(reason)
            return false
        }
        // It goes on in the database that it was in.
        if let database { _ = session?.ask(String(decoding: database, as: UTF8.self)) }
        return session != nil
    }

    private mutating func reach(_ place: NodePlace) -> Bool {
        do {
            session = try NodeSession.open(place, options.tls)
        } catch {
            failures += 1
            complain("cannot connect to \(place): \(error.reason); is a node running there?")
            return false
        }
        return authenticate()
    }

    /// The node that was named knows where the master is, or is it.
    private mutating func goToMaster() -> Bool {
        guard let reply = session?.ask(".role"), case .ok(let pairs) = reply else {
            failures += 1
            complain("\(options.place) does not tell where the master is")
            return false
        }
        if pairs["role"] == "master" { return true }
        guard let master = pairs["master"].flatMap({ NodeAddress($0) }) else {
            failures += 1
            complain("there is no master now; .status on \(options.place) tells more")
            return false
        }
        return reach(.address(master))
    }

    private mutating func authenticate() -> Bool {
        guard let user = options.user else { return true }
        let password = options.password ?? (isInteractive ? askPassword(of: user) : "")
        switch session?.ask(".auth \(user) \(password)") {
        case .ok?: return true
        case .some(let reply):
            (session, isOver) = (nil, true)
            failures += 1
            complain("\(options.place) does not let \(user) in: \(Self.message(of: reply) ?? "it gave no reason")")
        case nil: lost("the node closed it")
        }
        return false
    }

    private func askPassword(of user: String) -> String {
        getpass("Password of \(user): ").map { String(cString: $0) } ?? ""
    }

    /// `.ping` is answered whoever asks, and tells the role too.
    private mutating func askRole() {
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
        // What follows in a script may rest on what came before, on a session that is gone.
        isOver = !isInteractive
        complain("the connection to \(options.place) is lost: \(reason)")
    }

    private func tellNewSession() {
        complain("connected again; the session is new: transactions, variables, locks and temporary tables of the old one are gone")
    }
}

extension StatementSplitter.Piece {
    /// As it goes into the history.
    fileprivate var text: [UInt8]? {
        switch self {
        case .statement(let text, let vertical): text + Array((vertical ? "\\G" : ";").utf8)
        case .command(let text): text
        case .tooLong, .quit: nil
        case .source(let path): Array("source \(path)".utf8)
        }
    }
}
