package import ClusterModel
import TextProtocol

/// The address of a node, and the credentials for it.
package struct NodeAccess: Sendable {
    package var endpoint: NodeEndpoint
    /// If nil, TLS is used where the node requires it or a password would cross the network.
    package var tls: ConsoleTLS?
    package var login: (user: String, password: String)?

    package init(_ endpoint: NodeEndpoint, tls: ConsoleTLS? = nil) {
        self.endpoint = endpoint
        self.tls = tls
    }
}

/// A blocking connection on which a program sends dot commands and reads their replies.
package final class CommandConnection {
    package enum Failure: Error, Equatable {
        /// The connection could not be opened, broke or timed out.
        case unreachable(String)
        case refused(ProtocolErrorCode?, message: String)

        package var reason: String {
            switch self {
            case .unreachable(let reason), .refused(_, let reason): reason
            }
        }
    }

    package struct Reply {
        package fileprivate(set) var fields: [(name: String, value: String)] = []
        package fileprivate(set) var rows: [[String?]] = []

        /// Returns a field, or a value from a table of names and values.
        package subscript(name: String) -> String? {
            fields.first { $0.name == name }?.value ?? rows.first { $0.first == name }?.last ?? nil
        }
    }

    package static let defaultTimeoutMs: Int = 10_000
    private static let replyBytesMax: Int = 16 << 20

    private let connection: NodeConnection
    private var reader: ReplyReader = ReplyReader(lineBytesMax: CommandConnection.replyBytesMax)

    private init(_ endpoint: NodeEndpoint, _ tls: ConsoleTLS?) throws(Failure) {
        do throws(NodeConnection.Failure) { connection = try NodeConnection.open(endpoint, tls) } catch {
            throw .unreachable(error.reason)
        }
    }

    package static func open(_ access: NodeAccess) throws(Failure) -> CommandConnection {
        let connection = try connect(access)
        if let login = access.login { try connection.request(".auth \(login.user) \(login.password)") }
        return connection
    }

    private static func connect(_ access: NodeAccess) throws(Failure) -> CommandConnection {
        guard access.tls == nil, case .address(let address) = access.endpoint else {
            return try CommandConnection(access.endpoint, access.tls)
        }
        let plain = try CommandConnection(access.endpoint, nil)
        do throws(Failure) { try plain.request(".ping") } catch {
            guard case .refused(.authRequired, _) = error else { throw error }
            return try CommandConnection(access.endpoint, ConsoleTLS())
        }
        guard access.login != nil, !address.isLoopback else { return plain }
        return (try? CommandConnection(access.endpoint, ConsoleTLS())) ?? plain
    }

    package var peerCertificateHash: [UInt8]? { connection.peerCertificateHash }

    /// After `unreachable`, the connection is unusable.
    @discardableResult package func request(_ line: String, timeoutMs: Int = defaultTimeoutMs) throws(Failure) -> Reply
    {
        func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
        var reply = Reply()
        var receivedBytes = 0
        let deadline = ContinuousClock.now + .milliseconds(timeoutMs)
        do throws(NodeConnection.Failure) { try connection.send(Array((line + "\n").utf8)) } catch {
            throw .unreachable(error.reason)
        }
        while receivedBytes <= Self.replyBytesMax {
            let event: ReplyEvent?
            do { event = try reader.next() } catch { throw .unreachable("the server there is not a ddbnode node") }
            switch event {
            case .ok(let pairs), .end(let pairs):
                reply.fields = pairs.all.map { ($0.key, $0.value) }
                return reply
            case .error(let failure), .endError(let failure):
                throw .refused(ProtocolErrorCode(rawValue: failure.code), message: text(failure.message))
            case .row(let values): reply.rows.append(values.map { $0.map(text) })
            case .columns: break
            case nil:
                let leftMs = Int32(clamping: Int(ContinuousClock.now.duration(to: deadline) / .milliseconds(1)))
                guard leftMs > 0, connection.isReadable(within: leftMs) else {
                    throw .unreachable("no answer in \(timeoutMs / 1000) s")
                }
                do throws(NodeConnection.Failure) {
                    _ = try connection.receiveOnce { bytes in
                        reader.append(bytes)
                        receivedBytes += bytes.count
                    }
                } catch {
                    throw .unreachable(error.reason)
                }
            }
        }
        throw .unreachable("the reply is longer than \(Self.replyBytesMax >> 20) MiB")
    }
}

/// Escapes the characters with which text from a node could control a terminal.
package func printableLine(_ text: String) -> String { String(decoding: DisplayText(text.utf8).bytes, as: UTF8.self) }
