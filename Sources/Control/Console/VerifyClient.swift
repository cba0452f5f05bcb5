package import ClusterModel
import TextProtocol

/// The options of `ddbnode verify`.
package struct VerifyOptions: Sendable {
    /// The node that coordinates the verification.
    package var place: NodeEndpoint
    package var scope: VerifyScope
    /// The output format, which must not be `json`. If nil, it is `table` on a terminal and `tsv` otherwise.
    package var format: OutputFormat?
    /// The account to log in as.
    package var user: String?
    package var password: String
    /// The TLS settings, or nil to connect without TLS.
    package var tls: ConsoleTLS?

    package init(place: NodeEndpoint, scope: VerifyScope = .all, format: OutputFormat? = nil, user: String? = nil, password: String = "") {
        self.place = place
        self.scope = scope
        self.format = format
        self.user = user
        self.password = password
    }
}

package enum VerifyExit: Int32, Sendable {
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
    private static let progressMs: Int32 = 1000
    private static let lineBytesMax = 16 << 20

    private let options: VerifyOptions
    private let out: Output
    private let errors: Output
    private var counts: [String: Int] = [:]
    private var hasProgress = false

    init(_ options: VerifyOptions, out: Output, errors: Output) {
        self.options = options
        self.out = out
        self.errors = errors
    }

    mutating func run() -> VerifyExit {
        do throws(NodeConnection.Failure) {
            let connection = try opened()
            let watcher = errors.isTerminal ? try? opened() : nil
            try connection.send(Array("\(command)\n".utf8))
            return try show(connection, watcher)
        } catch {
            report("ddbnode: \(options.place): \(error.reason)")
            return .unverified
        }
    }

    private var command: String {
        let names = [options.scope.database, options.scope.table].compactMap { $0 }
        return ([".verify"] + (names.isEmpty ? [] : [names.map(Quoting.name).joined(separator: ".")])).joined(
            separator: " ")
    }

    private func opened() throws(NodeConnection.Failure) -> NodeConnection {
        let connection = try NodeConnection.open(options.place, options.tls)
        guard let user = options.user else { return connection }
        let reply = try ask(connection, ".auth \(user) \(options.password)")
        if case .error(let failure)? = reply.first { throw NodeConnection.Failure("\(failure.code): \(Self.text(failure.message))") }
        return connection
    }

    // MARK: The result

    private mutating func show(_ connection: NodeConnection, _ watcher: NodeConnection?) throws(NodeConnection.Failure) -> VerifyExit {
        var reader = ReplyReader(lineBytesMax: Self.lineBytesMax)
        var printer = ReplyPrinter(options.format ?? (out.isTerminal ? .table : .tsv), out: out, errors: errors)
        let clock = ContinuousClock()
        let start = clock.now
        while true {
            while let event = try next(&reader) {
                clearProgress()
                if case .row(let values) = event, values.count > 4 { counts[values[4].map(Self.text) ?? "", default: 0] += 1 }
                printer.show(event, after: clock.now - start)
                if event.endsResponse { return ended(event) }
            }
            if let watcher { while !connection.isReadable(within: Self.progressMs) { showProgress(progress(watcher)) } }
            try connection.receive { reader.append($0) }
        }
    }

    private func ended(_ event: ReplyEvent) -> VerifyExit {
        guard case .end(let pairs) = event else { return .unverified }
        let states = ["same", "differs", "skipped", "unverified"].filter { counts[$0] != nil }
        let words = states.map { "\(counts[$0] ?? 0) \($0)" }.joined(separator: ", ")
        report("verified at \(pairs["gtid"] ?? "-"): \(words.isEmpty ? "nothing to compare" : words)")
        if counts["differs"] != nil { return .differs }
        return counts["unverified"] == nil ? .same : .unverified
    }

    private func next(_ reader: inout ReplyReader) throws(NodeConnection.Failure) -> ReplyEvent? {
        do { return try reader.next() } catch { throw NodeConnection.Failure("the server is not a ddbnode node") }
    }

    private func ask(_ connection: NodeConnection, _ request: String) throws(NodeConnection.Failure) -> [ReplyEvent] {
        var reader = ReplyReader(lineBytesMax: Self.lineBytesMax)
        var events: [ReplyEvent] = []
        try connection.send(Array("\(request)\n".utf8))
        while true {
            while let event = try next(&reader) {
                events.append(event)
                if event.endsResponse { return events }
            }
            try connection.receive { reader.append($0) }
        }
    }

    private static func text(_ bytes: [UInt8]) -> String { String(decoding: DisplayText(bytes).bytes, as: UTF8.self) }

    // MARK: Progress

    private func progress(_ watcher: NodeConnection) -> String? {
        guard let events = try? ask(watcher, ".status") else { return nil }
        for case .row(let values) in events where values.first?.map(Self.text) == "verify" { return values.last?.map(Self.text) }
        return nil
    }

    /// Overwrites the progress line on the terminal.
    private mutating func showProgress(_ words: String?) {
        guard let words else { return }
        errors.write("\r\u{1B}[K\(words.prefix(160))")
        errors.flush()
        hasProgress = true
    }

    private mutating func clearProgress() {
        guard hasProgress else { return }
        hasProgress = false
        errors.write("\r\u{1B}[K")
        errors.flush()
    }

    private func report(_ line: String) {
        out.flush()
        errors.write("\(line)\n")
        errors.flush()
    }

    mutating func finish() {
        clearProgress()
        out.flush()
    }
}
