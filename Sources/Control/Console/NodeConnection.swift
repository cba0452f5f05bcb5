import CSystem
import ClusterModel
import EventLoop
import Glibc
import TLS

/// A blocking connection to a node. Closes when released.
final class NodeConnection {
    /// The reason why the connection could not be opened or was lost.
    struct Failure: Error, Equatable {
        let reason: String

        init(_ reason: String) { self.reason = reason }

        init(_ error: TransportError) { self.init("TLS failed: \(error)") }

        /// Creates a failure from an `errno` value.
        init(code: Int32) {
            let text = String(cString: strerror(code))
            self.reason = text.prefix(1).lowercased() + text.dropFirst()
        }
    }

    private static let connectTimeoutSeconds = 10

    private let descriptor: Int32
    private var transport: BlockingTransport?
    private var receiveBuffer = [UInt8](repeating: 0, count: BlockingTransport.chunkBytesMax)

    private init(descriptor: Int32) { self.descriptor = descriptor }

    deinit { Glibc.close(descriptor) }

    /// A closure with which another thread can shut down the connection and so interrupt `receive`.
    var interruptHandler: @Sendable () -> Void { { [descriptor] in shutdown(descriptor, Int32(SHUT_RDWR)) } }

    /// - Parameter tls: Applies only to a TCP address. The Unix socket in a data directory needs no TLS.
    static func open(_ place: NodeEndpoint, _ tls: ConsoleTLS?) throws(Failure) -> NodeConnection {
        switch place {
        case .address(let address):
            let connection = try open(address)
            if let tls { try connection.startTLS(by: tls, host: address.host) }
            return connection
        case .dataDirectory(let path):
            let descriptor = ddb_connect_in(path, NodeEndpoint.socketName)
            guard descriptor >= 0 else { throw Failure(code: errno) }
            return NodeConnection(descriptor: descriptor)
        }
    }

    var peerCertificateHash: [UInt8]? { transport?.peerCertificateHash }

    /// Tries each address of the host in turn.
    private static func open(_ address: NodeAddress) throws(Failure) -> NodeConnection {
        var hints = addrinfo()
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        let code = getaddrinfo(address.host, String(address.port), &hints, &list)
        guard code == 0 else {
            throw Failure("cannot resolve \(address.host) (\(String(cString: gai_strerror(code))))")
        }
        defer { freeaddrinfo(list) }
        var failure = Failure("the host has no address")
        var next = list
        while let info = next?.pointee {
            switch connect(info) {
            case .success(let descriptor): return NodeConnection(descriptor: descriptor)
            case .failure(let reason): failure = reason
            }
            next = info.ai_next
        }
        throw failure
    }

    private static func connect(_ info: addrinfo) -> Result<Int32, Failure> {
        let descriptor = socket(info.ai_family, info.ai_socktype | Int32(SOCK_CLOEXEC.rawValue), info.ai_protocol)
        guard descriptor >= 0 else { return .failure(Failure(code: errno)) }
        var on: Int32 = 1
        setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &on, socklen_t(MemoryLayout<Int32>.size))
        setsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &on, socklen_t(MemoryLayout<Int32>.size))
        // On Linux, the send timeout also applies to `connect`.
        setSendTimeout(descriptor, seconds: connectTimeoutSeconds)
        guard Glibc.connect(descriptor, info.ai_addr, info.ai_addrlen) == 0 else {
            let code = errno
            Glibc.close(descriptor)
            return .failure(
                code == EINPROGRESS ? Failure("no answer in \(connectTimeoutSeconds) s") : Failure(code: code)
            )
        }
        setSendTimeout(descriptor, seconds: 0)
        return .success(descriptor)
    }

    private static func setSendTimeout(_ descriptor: Int32, seconds: Int) {
        var limit = timeval(tv_sec: seconds, tv_usec: 0)
        setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &limit, socklen_t(MemoryLayout<timeval>.size))
    }

    private func startTLS(by settings: ConsoleTLS, host: String) throws(Failure) {
        let new: BlockingTransport
        let first: [UInt8]
        do throws(TransportError) {
            new = BlockingTransport(try settings.makeTransport(to: host))
            first = try new.beginHandshake()
        } catch {
            throw Failure(error)
        }
        transport = new
        try writeToSocket(first)
        while !new.isHandshakeComplete {
            guard isReadable(within: Int32(Self.connectTimeoutSeconds * 1000)) else {
                throw Failure("no TLS response in \(Self.connectTimeoutSeconds) s")
            }
            _ = try receiveOnce { _ in }
        }
    }

    func send(_ bytes: [UInt8]) throws(Failure) {
        guard let transport else { return try writeToSocket(bytes) }
        let sealed: [UInt8]
        do throws(TransportError) { sealed = try transport.encrypt(bytes) } catch { throw Failure(error) }
        try writeToSocket(sealed)
    }

    private func writeToSocket(_ bytes: [UInt8]) throws(Failure) {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { Glibc.send(descriptor, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL)) }
            if count > 0 { rest = rest.dropFirst(count) } else if errno != EINTR { throw Failure(code: errno) }
        }
    }

    /// Blocks until data arrives and passes it to `use`.
    func receive(_ use: (UnsafeRawBufferPointer) -> Void) throws(Failure) { while try !receiveOnce(use) {} }

    /// Performs one blocking read. Returns false if it produced no application data.
    func receiveOnce(_ use: (UnsafeRawBufferPointer) -> Void) throws(Failure) -> Bool {
        let count = receiveBuffer.withUnsafeMutableBytes { recv(descriptor, $0.baseAddress, $0.count, 0) }
        if count == 0 { throw Failure("the node closed it") }
        guard count > 0 else {
            if errno == EINTR { return false }
            throw Failure(code: errno)
        }
        return try open(count, use)
    }

    private func open(_ count: Int, _ use: (UnsafeRawBufferPointer) -> Void) throws(Failure) -> Bool {
        guard let transport else {
            receiveBuffer.withUnsafeBytes { use(UnsafeRawBufferPointer(rebasing: $0[..<count])) }
            return true
        }
        let opened: BlockingTransport.DecryptionResult
        do throws(TransportError) { opened = try transport.decrypt(receiveBuffer[..<count]) } catch {
            throw Failure(error)
        }
        if !opened.replyRecords.isEmpty { try writeToSocket(opened.replyRecords) }
        guard !opened.plaintext.isEmpty else {
            if opened.isEndOfStream { throw Failure("the node closed it") }
            return false
        }
        opened.plaintext.withUnsafeBytes(use)
        return true
    }

    /// Whether data or EOF arrives within the timeout.
    func isReadable(within milliseconds: Int32) -> Bool {
        var watched = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        return poll(&watched, 1, milliseconds) > 0
    }

    /// Reads data that arrived between requests, which a node sends only before it closes. Returns nil if the
    /// connection is open and idle.
    func unsolicitedData() -> [UInt8]? {
        var words: [UInt8] = []
        while words.count < 4096 {
            let count = receiveBuffer.withUnsafeMutableBytes {
                recv(descriptor, $0.baseAddress, $0.count, Int32(MSG_DONTWAIT))
            }
            if count > 0 {
                do throws(Failure) { _ = try open(count) { words.append(contentsOf: $0) } } catch { return words }
                errno = 0
            } else if count == 0 {
                return words
            } else if errno != EINTR {
                break
            }
        }
        return errno == EAGAIN && words.isEmpty ? nil : words
    }
}
