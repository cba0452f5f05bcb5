import Glibc
import SystemIO

/// An IPv4 or IPv6 socket address.
struct SocketAddress: Sendable {
    let family: Int32
    private let storage: sockaddr_storage
    private let size: socklen_t

    init(_ address: UnsafePointer<sockaddr>, _ size: socklen_t) {
        family = Int32(address.pointee.sa_family)
        var storage = sockaddr_storage()
        withUnsafeMutableBytes(of: &storage) {
            $0.copyMemory(from: UnsafeRawBufferPointer(start: address, count: Int(size)))
        }
        self.storage = storage
        self.size = size
    }

    func withPointer<R>(_ body: (UnsafePointer<sockaddr>, socklen_t) -> R) -> R {
        withUnsafePointer(to: storage) { $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { body($0, size) } }
    }

    var numericHost: String? {
        var text: [CChar] = [CChar](repeating: 0, count: Int(NI_MAXHOST))
        guard withPointer({ getnameinfo($0, $1, &text, socklen_t(text.count), nil, 0, NI_NUMERICHOST) }) == 0 else {
            return nil
        }
        return String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}

enum Resolver {
    /// Returns nil if the host is a name. It never blocks.
    static func address(numeric host: String, port: UInt16) -> SocketAddress? {
        try? addresses(host: host, port: port, flags: AI_NUMERICHOST).first
    }

    /// Resolves a host name. It blocks during DNS queries, so do not call it on a loop.
    static func addresses(host: String, port: UInt16, flags: Int32 = 0) throws(SystemError) -> [SocketAddress] {
        var hints = addrinfo()
        hints.ai_family = AF_UNSPEC
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        hints.ai_flags = AI_NUMERICSERV | flags
        var list: UnsafeMutablePointer<addrinfo>?
        let code = getaddrinfo(host, String(port), &hints, &list)
        guard code == 0 else {
            throw code == EAI_SYSTEM ? SystemError("getaddrinfo") : SystemError("cannot resolve \(host)", ENOENT)
        }
        defer { freeaddrinfo(list) }
        return sequence(first: list, next: { $0?.pointee.ai_next }).compactMap { node in
            node?.pointee.ai_addr.map { SocketAddress($0, node?.pointee.ai_addrlen ?? 0) }
        }
    }
}
