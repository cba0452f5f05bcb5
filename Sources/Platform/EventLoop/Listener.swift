import CSystem
import Glibc
package import SystemIO

/// Accepts connections on one TCP address or on a Unix socket.
package final class Listener: DescriptorWatcher {
    private static let acceptsPerEvent = 64
    private static let backlog: Int32 = 1024
    /// The pause after running out of descriptors. Without it, a pending connection would keep the socket readable and
    /// spin the loop.
    private static let acceptBackoffMs = 100

    private let loop: EventLoop
    private let descriptor: Int32
    private var watchID: WatchID?
    private let onAccept: (Int32) -> Void
    private let onDescriptorsExhausted: (SystemError) -> Void
    /// A spare descriptor that is freed when descriptors run out, so that a new client can be accepted and sent an
    /// error.
    private var spareDescriptor: Int32
    /// The listening port, chosen by the system if port 0 was requested. 0 for a Unix socket.
    package let port: UInt16

    /// Binds and listens. `accepted` takes ownership of each new non-blocking socket. `exhausted` is called when a
    /// connection is rejected for lack of descriptors.
    package convenience init(
        _ loop: EventLoop,
        host: String,
        port: UInt16,
        accepted: @escaping (Int32) -> Void,
        exhausted: @escaping (SystemError) -> Void
    ) throws(SystemError) {
        try self.init(loop, BoundSocket(host: host, port: port), accepted: accepted, exhausted: exhausted)
    }

    /// A bound, listening socket that can be passed to one listener on any loop.
    package struct BoundSocket: Sendable {
        /// A non-blocking, listening socket. Its creator closes it, unless a `Listener` has taken it.
        package let descriptor: Int32
        package let port: UInt16

        package init(host: String, port: UInt16) throws(SystemError) {
            descriptor = try Listener.bindAndListen(host, port)
            self.port = Listener.localPort(descriptor)
        }
    }

    package convenience init(
        _ loop: EventLoop,
        _ bound: BoundSocket,
        accepted: @escaping (Int32) -> Void,
        exhausted: @escaping (SystemError) -> Void
    )
        throws(SystemError)
    {
        try self.init(loop, bound.descriptor, port: bound.port, accepted, exhausted)
    }

    /// Listens on a Unix socket in the given directory, replacing a stale one. Only the directory's owner and root can
    /// connect.
    package convenience init(
        _ loop: EventLoop,
        folder: String,
        name: String,
        accepted: @escaping (Int32) -> Void,
        exhausted: @escaping (SystemError) -> Void
    ) throws(SystemError) {
        let descriptor = ddb_listen_in(folder, name)
        guard descriptor >= 0 else { throw SystemError("listen") }
        try self.init(loop, descriptor, port: 0, accepted, exhausted)
    }

    private init(
        _ loop: EventLoop,
        _ descriptor: Int32,
        port: UInt16,
        _ accepted: @escaping (Int32) -> Void,
        _ exhausted: @escaping (SystemError) -> Void
    ) throws(SystemError) {
        self.loop = loop
        self.onAccept = accepted
        self.onDescriptorsExhausted = exhausted
        self.descriptor = descriptor
        self.port = port
        spareDescriptor = open("/dev/null", O_RDONLY | O_CLOEXEC)
        do {
            watchID = try loop.watch(descriptor, for: .readable, self)
        } catch {
            for open in [descriptor, spareDescriptor] where open >= 0 { Glibc.close(open) }
            throw error
        }
    }

    private static func bindAndListen(_ host: String, _ port: UInt16) throws(SystemError) -> Int32 {
        do throws(SystemError) {
            return try bindAndListen(try HostAddresses.shared.addresses(of: host, mayBeOutdated: true), port)
        } catch {
            guard error.code == EADDRNOTAVAIL else { throw error }
            // The machine may have another address by now.
            return try bindAndListen(try HostAddresses.shared.addresses(of: host, mayBeOutdated: false), port)
        }
    }

    private static func bindAndListen(_ numericHosts: [String], _ port: UInt16) throws(SystemError) -> Int32 {
        var failure = SystemError("bind", EADDRNOTAVAIL)
        for address in numericHosts.compactMap({ Resolver.address(numeric: $0, port: port) }) {
            let descriptor = socket(
                address.family,
                Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue),
                0
            )
            guard descriptor >= 0 else {
                failure = SystemError("socket")
                continue
            }
            var on: Int32 = 1
            setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &on, socklen_t(MemoryLayout<Int32>.size))
            // Accepted sockets inherit these options.
            setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &on, socklen_t(MemoryLayout<Int32>.size))
            KeepAlive.forIncoming.set(on: descriptor)
            if address.withPointer({ Glibc.bind(descriptor, $0, $1) }) == 0, listen(descriptor, backlog) == 0 {
                return descriptor
            }
            failure = SystemError("bind")
            Glibc.close(descriptor)
        }
        throw failure
    }

    private static func localPort(_ descriptor: Int32) -> UInt16 {
        var storage = sockaddr_storage()
        var size = socklen_t(MemoryLayout<sockaddr_storage>.size)
        return withUnsafeMutablePointer(to: &storage) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { _ = getsockname(descriptor, $0, &size) }
            // The port has the same offset in `sockaddr_in` and `sockaddr_in6`.
            return UnsafeRawPointer($0).loadUnaligned(fromByteOffset: 2, as: UInt16.self).byteSwapped
        }
    }

    package func handleReadiness(_ ready: Readiness) {
        for _ in 0..<Self.acceptsPerEvent {
            guard watchID != nil else { return }
            let socket = ddb_accept(descriptor)
            if socket >= 0 {
                onAccept(socket)
            } else if errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS {
                return rejectConnection(SystemError("accept"))
            } else if errno == EAGAIN {
                return
            }
            // Any other accept error affects only one connection (an aborted one, for example), so accept the next
            // connection.
        }
    }

    private func rejectConnection(_ error: SystemError) {
        if spareDescriptor >= 0 { Glibc.close(spareDescriptor) }
        let socket = ddb_accept(descriptor)
        if socket >= 0 {
            let explanation: StaticString =
                """
                ERR TOO-MANY-CONNECTIONS 08004 this node has no descriptor left; try again later or raise its \
                open-files limit\n
                """
            _ = send(socket, explanation.utf8Start, explanation.utf8CodeUnitCount, Int32(MSG_NOSIGNAL))
            Glibc.close(socket)
        }
        spareDescriptor = open("/dev/null", O_RDONLY | O_CLOEXEC)
        onDescriptorsExhausted(error)
        if let watchID { loop.changeInterest(watchID, of: descriptor, to: []) }
        loop.after(milliseconds: Self.acceptBackoffMs) { [weak self] in
            guard let self, let watch = self.watchID else { return }
            self.loop.changeInterest(watch, of: self.descriptor, to: .readable)
        }
    }

    /// Stops listening. Accepted connections stay open.
    package func close() {
        guard let watchID else { return }
        loop.unwatch(watchID, descriptor)
        self.watchID = nil
        Glibc.close(descriptor)
        if spareDescriptor >= 0 { Glibc.close(spareDescriptor) }
        spareDescriptor = -1
    }
}
