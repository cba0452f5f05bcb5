package import ClusterModel
import TextProtocol

/// The options of `ddbnode verify`.
package struct VerifyOptions: Sendable {
    /// The node that coordinates the verification.
    package var endpoint: NodeEndpoint
    package var scope: VerifyScope
    /// The output format, which must not be `json`. If nil, it is `table` on a terminal and `tsv` otherwise.
    package var format: OutputFormat?
    /// The account to log in as.
    package var user: String?
    package var password: String
    /// The TLS settings, or nil to connect without TLS.
    package var tls: ConsoleTLS?

    package init(
        place: NodeEndpoint,
        scope: VerifyScope = .all,
        format: OutputFormat? = nil,
        user: String? = nil,
        password: String = ""
    ) {
        self.endpoint = place
        self.scope = scope
        self.format = format
        self.user = user
        self.password = password
    }
}

package enum VerifyExitCode: Int32, Sendable {
    case same = 0
    case differs = 1
    // Exit code 2 is reserved for usage errors.
    case unverified = 3
}

/// Runs a verification on a node and prints the results. Blocks the calling thread and returns the exit code.
package func runVerify(_ options: VerifyOptions) -> Int32 {
    var client = VerifyClient(options, out: Output(1), errors: Output(2))
    let exit = client.run()
    client.finish()
    return exit.rawValue
}

/// The client side of one verification.
struct VerifyClient {
    private static let progressIntervalMs: Int32 = 1000
    private static let lineBytesMax = 16 << 20

    private let options: VerifyOptions
    private let standardOutput: Output
    private let standardError: Output
    private var lineCountByState: [String: Int] = [:]
    private var isProgressShown = false

    init(_ options: VerifyOptions, out: Output, errors: Output) {
        self.options = options
        self.standardOutput = out
        self.standardError = errors
    }

    mutating func run() -> VerifyExitCode {
        do throws(NodeConnection.Failure) {
            let connection = try openConnection()
            let watcher = standardError.isTerminal ? try? openConnection() : nil
            try connection.send(Array("\(verifyCommand)\n".utf8))
            return try printResults(connection, watcher)
        } catch {
            printToStandardError("ddbnode: \(options.endpoint): \(error.reason)")
            return .unverified
        }
    }

    private var verifyCommand: String {
        let names = [options.scope.database, options.scope.table].compactMap { $0 }
        return ([".verify"] + (names.isEmpty ? [] : [names.map(Quoting.identifier).joined(separator: ".")])).joined(
            separator: " "
        )
    }

    private func openConnection() throws(NodeConnection.Failure) -> NodeConnection {
        let connection = try NodeConnection.open(options.endpoint, options.tls)
        guard let user = options.user else { return connection }
        let reply = try sendRequest(connection, ".auth \(user) \(options.password)")
        if case .error(let failure)? = reply.first {
            throw NodeConnection.Failure("\(failure.code): \(Self.displayString(failure.message))")
        }
        return connection
    }

    // MARK: The result

    private mutating func printResults(_ connection: NodeConnection, _ watcher: NodeConnection?) throws(NodeConnection
        .Failure) -> VerifyExitCode
    {
        var reader = ReplyReader(lineBytesMax: Self.lineBytesMax)
        var printer = ReplyPrinter(
            options.format ?? (standardOutput.isTerminal ? .table : .tsv),
            out: standardOutput,
            errors: standardError
        )
        let clock = ContinuousClock()
        let start = clock.now
        while true {
            while let event = try nextEvent(&reader) {
                clearProgress()
                if case .row(let values) = event, values.count > 4 {
                    lineCountByState[values[4].map(Self.displayString) ?? "", default: 0] += 1
                }
                printer.show(event, after: clock.now - start)
                if event.endsResponse { return summarizeResults(event) }
            }
            if let watcher {
                while !connection.isReadable(within: Self.progressIntervalMs) { showProgress(fetchProgress(watcher)) }
            }
            try connection.receive { reader.append($0) }
        }
    }

    private func summarizeResults(_ event: ReplyEvent) -> VerifyExitCode {
        guard case .end(let pairs) = event else { return .unverified }
        let states = ["same", "differs", "skipped", "unverified"].filter { lineCountByState[$0] != nil }
        let words = states.map { "\(lineCountByState[$0] ?? 0) \($0)" }.joined(separator: ", ")
        printToStandardError("verified at \(pairs["gtid"] ?? "-"): \(words.isEmpty ? "nothing to compare" : words)")
        if lineCountByState["differs"] != nil { return .differs }
        return lineCountByState["unverified"] == nil ? .same : .unverified
    }

    private func nextEvent(_ reader: inout ReplyReader) throws(NodeConnection.Failure) -> ReplyEvent? {
        do { return try reader.next() } catch { throw NodeConnection.Failure("the server is not a ddbnode node") }
    }

    private func sendRequest(_ connection: NodeConnection, _ request: String) throws(NodeConnection.Failure)
        -> [ReplyEvent]
    {
        var reader = ReplyReader(lineBytesMax: Self.lineBytesMax)
        var events: [ReplyEvent] = []
        try connection.send(Array("\(request)\n".utf8))
        while true {
            while let event = try nextEvent(&reader) {
                events.append(event)
                if event.endsResponse { return events }
            }
            try connection.receive { reader.append($0) }
        }
    }

    private static func displayString(_ bytes: [UInt8]) -> String {
        String(decoding: DisplayText(bytes).bytes, as: UTF8.self)
    }

    // MARK: Progress

    private func fetchProgress(_ watcher: NodeConnection) -> String? {
        guard let events = try? sendRequest(watcher, ".status") else { return nil }
        for case .row(let values) in events where values.first?.map(Self.displayString) == "verify" {
            return values.last?.map(Self.displayString)
        }
        return nil
    }

    /// Overwrites the progress line on the terminal.
    private mutating func showProgress(_ words: String?) {
        guard let words else { return }
        standardError.write("\r\u{1B}[K\(words.prefix(160))")
        standardError.flush()
        isProgressShown = true
    }

    private mutating func clearProgress() {
        guard isProgressShown else { return }
        isProgressShown = false
        standardError.write("\r\u{1B}[K")
        standardError.flush()
    }

    private func printToStandardError(_ line: String) {
        standardOutput.flush()
        standardError.write("\(line)\n")
        standardError.flush()
    }

    mutating func finish() {
        clearProgress()
        standardOutput.flush()
    }
}
