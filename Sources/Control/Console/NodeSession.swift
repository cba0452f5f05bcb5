import ClusterModel
import TextProtocol

/// The console's session with a node. Sends one request at a time and prints the reply as it arrives.
struct NodeSession {
    /// The outcome of a request.
    enum Outcome: Equatable {
        case succeeded
        case failed
        /// The connection was lost, for the given reason.
        case lost(String)
    }

    /// The maximum length of a reply line, which holds one row. It exceeds MariaDB's default limit on the size of a
    /// value.
    private static let lineBytesMax = 256 << 20

    private let connection: NodeConnection
    private var reader = ReplyReader(lineBytesMax: Self.lineBytesMax)
    private var framer = ReplyFramer()
    /// Whether the node replies in JSON, which is copied to the output unchanged.
    private(set) var repliesInJSON = false
    /// The session's dialect, which is assumed to be the default until a statement sets `sql_mode`.
    var dialect = SQLDialect()

    static func open(_ place: NodeEndpoint, _ tls: ConsoleTLS?) throws(NodeConnection.Failure) -> NodeSession {
        NodeSession(connection: try NodeConnection.open(place, tls))
    }

    private init(connection: NodeConnection) { self.connection = connection }

    /// A closure that interrupts the running statement by closing the connection.
    var interruptHandler: @Sendable () -> Void { connection.interruptHandler }

    /// Returns the reason if the connection failed or was closed while idle, and otherwise nil.
    func disconnectReason() -> String? {
        guard let words = connection.unsolicitedData() else { return nil }
        let line = DisplayText(words.prefix { $0 != 0x0A })
        return line.bytes.isEmpty ? "the node closed it" : String(decoding: line.bytes, as: UTF8.self)
    }

    /// Sends a statement or command and prints its reply in `format`.
    mutating func run(_ request: [UInt8], format: OutputFormat, location: String?, out: Output, errors: Output)
        -> Outcome
    {
        var printer = ReplyPrinter(format, out: out, errors: errors, location: location)
        let clock = ContinuousClock()
        let start = clock.now
        do {
            try connection.send(Self.framedBytes(of: request))
            return repliesInJSON
                ? try copyJSONReply(to: out) : try receiveResponse { printer.show($0, after: clock.now - start) }
        } catch {
            out.flush()
            return .lost(error.reason)
        }
    }

    /// Sends an internal command and returns its reply without printing it. Returns nil if the connection failed.
    mutating func sendCommand(_ command: String) -> ReplyEvent? {
        var reply: ReplyEvent?
        guard (try? connection.send(Array("\(command)\n".utf8))) != nil, (try? receiveResponse { reply = $0 }) != nil
        else { return nil }
        return reply
    }

    /// Updates `dialect` from the session's `sql_mode`, without printing anything.
    mutating func refreshDialect() -> Outcome {
        let wasJSON = repliesInJSON
        if case .lost(let reason) = setJSON(false) { return .lost(reason) }
        var sqlMode: [UInt8]?
        do throws(NodeConnection.Failure) {
            // The explicit limit overrides `sql_select_limit`.
            try connection.send(Array("SELECT @@SESSION.sql_mode LIMIT 1\n".utf8))
            _ = try receiveResponse { event in
                if case .row(let values) = event, let value = values.first { sqlMode = value }
            }
        } catch {
            return .lost(error.reason)
        }
        if let sqlMode { dialect = SQLDialect(sqlMode: String(decoding: sqlMode, as: UTF8.self)) }
        return setJSON(wasJSON)
    }

    /// Switches the node's reply format to JSON or back to `tsv`.
    mutating func setJSON(_ isJSON: Bool) -> Outcome {
        guard isJSON != self.repliesInJSON else { return .succeeded }
        let format: ReplyFormat = isJSON ? .json : .tsv
        do {
            try connection.send(Array(".format \(format.rawValue)\n".utf8))
            // Switch before reading the reply, because the node answers `.format` in the new format.
            self.repliesInJSON = isJSON
            return isJSON ? try copyJSONReply(to: nil) : try receiveResponse { _ in }
        } catch {
            return .lost(error.reason)
        }
    }

    /// A statement is always sent with its length. The node runs a last line without its line feed, which would be a
    /// truncated statement if the console ended while it sent that line.
    static func framedBytes(of request: [UInt8]) -> [UInt8] {
        let isCommand: Bool = request.first == UInt8(ascii: ".") && !request.contains { $0 == 0x0A || $0 == 0x0D }
        if isCommand { return request + [0x0A] }
        return Array(".sql \(request.count)\n".utf8) + request + [0x0A]
    }

    /// Passes events to `show` until the response is complete.
    private mutating func receiveResponse(_ show: (ReplyEvent) -> Void) throws(NodeConnection.Failure) -> Outcome {
        while true {
            while let event = try nextEvent() {
                show(event)
                if event.endsResponse { return event.isError ? .failed : .succeeded }
            }
            try connection.receive { reader.append($0) }
        }
    }

    private mutating func nextEvent() throws(NodeConnection.Failure) -> ReplyEvent? {
        do {
            return try reader.next()
        } catch {
            throw NodeConnection.Failure(Self.explanation(for: error))
        }
    }

    private static func explanation(for error: ReplyReadError) -> String {
        switch error {
        case .lineTooLong: "a row is longer than \(lineBytesMax >> 20) MiB, the console's limit"
        case .unintelligible(let head):
            "the server is not a ddbnode node: it sent '\(String(decoding: DisplayText(head).bytes, as: UTF8.self))'"
        }
    }

    /// Copies one JSON reply to `out`.
    private mutating func copyJSONReply(to out: Output?) throws(NodeConnection.Failure) -> Outcome {
        var whole: FramedReply?
        while whole == nil {
            try connection.receive { bytes in
                let (count, reply) = framer.scan(bytes)
                out?.write(bytes[..<count])
                whole = reply
            }
        }
        out?.flush()
        switch whole {
        case .succeeded: return .succeeded
        case .failed: return .failed
        case .unintelligible, nil: throw NodeConnection.Failure("the server is not a ddbnode node")
        }
    }
}

extension ReplyEvent {
    var isError: Bool {
        switch self {
        case .error, .endError: true
        case .ok, .columns, .row, .end: false
        }
    }
}
