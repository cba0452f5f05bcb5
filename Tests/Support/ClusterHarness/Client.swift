package import ClusterModel
import EventLoop
import Glibc
import TLS
package import TextProtocol

/// Why a request has no reply.
package struct NoReply: Error {
    package let explanation: String

    package init(explanation: String) { self.explanation = explanation }

    static func ofCall(_ call: String) -> NoReply {
        NoReply(explanation: "\(call): \(errno == EAGAIN ? "no answer in time" : String(cString: strerror(errno)))")
    }
}

/// A reply: its last result, and the rows of all.
package struct Reply {
    package private(set) var rows: [[String?]] = []
    package private(set) var fields: [String: String] = [:]
    package private(set) var error: (code: String, message: String)?

    init(rows: [[String?]] = [], error: (code: String, message: String)? = nil) {
        self.rows = rows
        self.error = error
    }

    /// The reply for people.
    package var explanation: String {
        error.map { "\($0.code) \($0.message)" } ?? fields["gtid"].map { "OK gtid=\($0)" } ?? "OK"
    }

    /// Whether the reply is whole.
    fileprivate mutating func take(_ event: ReplyEvent) -> Bool {
        switch event {
        case .ok(let pairs), .end(let pairs):
            for pair in pairs.all { fields[pair.key] = pair.value }
            return pairs["more"] != "1"
        case .columns: return false
        case .row(let values):
            rows.append(values.map { $0.map { String(decoding: $0, as: UTF8.self) } })
            return false
        case .error(let failure), .endError(let failure):
            error = (failure.code, String(decoding: failure.message, as: UTF8.self))
            return true
        }
    }
}

/// One connection to a node, whatever protocol it speaks: requests, and a reply to each.
package protocol Requester: AnyObject {
    /// A request and its reply, whatever that says.
    @discardableResult func run(_ request: String) throws(NoReply) -> Reply
}

extension Requester {
    /// A request that must succeed.
    @discardableResult package func ok(_ request: String) throws(NoReply) -> Reply {
        let reply = try run(request)
        if let error = reply.error {
            throw NoReply(explanation: "\(request.prefix(60)): \(error.code) \(error.message)")
        }
        return reply
    }
}

/// One connection to a node: a blocking socket, and lines by TLS.
package final class Client: Requester {
    /// Longer than a node takes to say that it can't tell (`replication.ackTimeoutMs`, `failover.clientWaitMs`).
    package static let replySecondsMax = 8

    private static let context = Result { () throws(TransportError) in try TLSContext.forOutgoingToServer() }

    private let descriptor: Int32
    private let transport: BlockingTransport
    private var reader = ReplyReader(lineBytesMax: 16 << 20)
    private var chunk = [UInt8](repeating: 0, count: BlockingTransport.chunkBytesMax)

    package init(_ address: NodeAddress, secondsMax: Int = replySecondsMax) throws(NoReply) {
        transport = BlockingTransport(try Self.secure { try Self.context.get().makeTransport() })
        descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw .ofCall("socket") }
        // Bounds connect() as well.
        Self.limit(descriptor, seconds: 2)
        // Whole by now, it is closed as any.
        guard Self.connect(descriptor, address) else { throw .ofCall("connect") }
        Self.limit(descriptor, seconds: secondsMax)
        try write(try Self.secure(transport.beginHandshake))
        while !transport.isHandshakeComplete { try receive() }
    }

    private static func secure<Value>(_ step: () throws -> Value) throws(NoReply) -> Value {
        do { return try step() } catch { throw NoReply(explanation: "TLS: \(error)") }
    }

    deinit { close(descriptor) }

    private static func limit(_ descriptor: Int32, seconds: Int) {
        var limit = timeval(tv_sec: seconds, tv_usec: 0)
        for option in [SO_RCVTIMEO, SO_SNDTIMEO] {
            setsockopt(descriptor, SOL_SOCKET, option, &limit, socklen_t(MemoryLayout<timeval>.size))
        }
    }

    private static func connect(_ descriptor: Int32, _ address: NodeAddress) -> Bool {
        var on: Int32 = 1
        setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &on, socklen_t(MemoryLayout<Int32>.size))
        var socketAddress = sockaddr_in()
        socketAddress.sin_family = sa_family_t(AF_INET)
        socketAddress.sin_port = address.port.bigEndian
        guard inet_pton(AF_INET, address.host, &socketAddress.sin_addr) == 1 else { return false }
        return withUnsafePointer(to: &socketAddress) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                Glibc.connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
            }
        }
    }

    @discardableResult package func run(_ request: String) throws(NoReply) -> Reply {
        try send(Array((request + "\n").utf8))
        var reply = Reply()
        while true {
            if reply.take(try event()) { return reply }
        }
    }

    /// A statement, line breaks and all, and each event of its reply as it comes, until `isOver` says that it was the
    /// last.
    package func run(_ sql: [UInt8], isOver: (ReplyEvent) -> Bool) throws(NoReply) {
        try send(Array(".sql \(sql.count)\n".utf8) + sql + Array("\n".utf8))
        while !isOver(try event()) {}
    }

    private func send(_ bytes: [UInt8]) throws(NoReply) { try write(try Self.secure { try transport.encrypt(bytes) }) }

    private func write(_ bytes: [UInt8]) throws(NoReply) {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { Glibc.send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL)) }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw .ofCall("send") }
            rest = rest.dropFirst(count)
        }
    }

    private func event() throws(NoReply) -> ReplyEvent {
        while true {
            do throws(ReplyReadError) {
                if let event = try reader.next() { return event }
            } catch {
                throw NoReply(explanation: "no reply of the protocol: \(error)")
            }
            try receive()
        }
    }

    private func receive() throws(NoReply) {
        let count = recv(descriptor, &chunk, chunk.count, 0)
        if count < 0, errno == EINTR { return }
        guard count != 0 else { throw NoReply(explanation: "the connection was closed") }
        guard count > 0 else { throw .ofCall("recv") }
        let opened = try Self.secure { try transport.decrypt(chunk[..<count]) }
        try write(opened.replyRecords)
        opened.plaintext.withUnsafeBytes { reader.append($0) }
    }
}
