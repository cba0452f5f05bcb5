import ClusterModel
import EventLoop
import Glibc
import SystemIO

/// Questions about this machine's addresses.
enum LocalNetwork {
    /// Returns nil if a node could listen at the address now.
    static func bindError(_ address: NodeAddress) -> SystemError? {
        do throws(SystemError) {
            close(try Listener.BoundSocket(host: address.host, port: address.port).descriptor)
        } catch { return error }
        return nil
    }

    /// The numeric addresses of a host. Empty if it cannot be resolved.
    static func resolve(_ host: String) -> [String] {
        var hints: addrinfo = addrinfo()
        var list: UnsafeMutablePointer<addrinfo>? = nil
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        guard getaddrinfo(host, nil, &hints, &list) == 0, let first = list else { return [] }
        defer { freeaddrinfo(first) }
        return sequence(first: first) { $0.pointee.ai_next }.compactMap { numericHost(of: $0.pointee) }
    }

    /// The address of this machine from which it reaches another.
    static func ownAddress(towards host: String) -> String? {
        resolve(host).lazy.compactMap(PeerHost.sourceAddress).first
    }

    private static func numericHost(of entry: addrinfo) -> String? {
        var text: [CChar] = [CChar](repeating: 0, count: 128)
        guard getnameinfo(entry.ai_addr, entry.ai_addrlen, &text, socklen_t(text.count), nil, 0, NI_NUMERICHOST) == 0
        else { return nil }
        return String(decoding: text.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
    }

    /// The host to bind in order to be reached as `address`. Debian maps a machine's own name to 127.0.1.1, which
    /// others cannot reach.
    static func bindHost(for address: NodeAddress) -> String {
        let isMappedToLoopback =
            !address.isLoopback && !address.isNumeric
            && resolve(address.host).contains { NodeAddress(host: $0, port: 0).isLoopback }
        return isMappedToLoopback ? "0.0.0.0" : address.host
    }
}
