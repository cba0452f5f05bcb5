import Glibc

/// Identifies the host at the other end of a connection, as far as its address allows.
package struct PeerHost: Hashable, Sendable, CustomStringConvertible {
    /// The four bytes of an IPv4 address, or the /64 prefix of an IPv6 address, because one host can use the whole
    /// prefix. Empty if unknown.
    private let addressBytes: [UInt8]

    package init(bytes: [UInt8]) { self.addressBytes = bytes }

    /// False for Unix sockets.
    package var hasIPAddress: Bool { !addressBytes.isEmpty }

    package init(of descriptor: Int32) {
        var address = [UInt8](repeating: 0, count: MemoryLayout<sockaddr_storage>.size)
        var size = socklen_t(address.count)
        let result = address.withUnsafeMutableBytes { raw -> Int32 in
            guard let start = raw.baseAddress?.assumingMemoryBound(to: sockaddr.self) else { return -1 }
            return getpeername(descriptor, start, &size)
        }
        let family = Int32(address[0]) | Int32(address[1]) << 8
        let isMapped = address[8..<18].allSatisfy { $0 == 0 } && address[18] == 0xFF && address[19] == 0xFF
        switch (result, family) {
        case (0, AF_INET): addressBytes = Array(address[4..<8])
        case (0, AF_INET6): addressBytes = Array(isMapped ? address[20..<24] : address[8..<16])
        default: addressBytes = []
        }
    }

    static func isUnixSocket(_ descriptor: Int32) -> Bool {
        var family = sockaddr()
        var size = socklen_t(MemoryLayout<sockaddr>.size)
        return getsockname(descriptor, &family, &size) == 0 && Int32(family.sa_family) == AF_UNIX
    }

    /// Returns the peer's numeric address, nil if the peer is local, or `0.0.0.0` if it has disconnected.
    package static func remoteAddress(of descriptor: Int32) -> String? {
        var storage = sockaddr_storage()
        var size = socklen_t(MemoryLayout<sockaddr_storage>.size)
        var text = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN + IF_NAMESIZE))
        let isKnown = withUnsafeMutablePointer(to: &storage) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { address in
                getpeername(descriptor, address, &size) == 0
                    && (Int32(address.pointee.sa_family) == AF_INET || Int32(address.pointee.sa_family) == AF_INET6)
                    && getnameinfo(address, size, &text, socklen_t(text.count), nil, 0, NI_NUMERICHOST) == 0
            }
        }
        // A peer that reset its connection no longer has an address, and must not be mistaken for a local client.
        guard isKnown else { return Int32(storage.ss_family) == AF_UNIX ? nil : "0.0.0.0" }
        // Strip the zone ID (`%eth0`), which is meaningful only on this machine.
        let digits = String(
            decoding: text.prefix { $0 != 0 && $0 != 0x25 }.map { UInt8(bitPattern: $0) },
            as: UTF8.self
        )
        let address = digits.hasPrefix("::ffff:") ? String(digits.dropFirst(7)) : digits
        return address.hasPrefix("127.") || address == "::1" ? nil : address
    }

    /// Returns the address from which this machine reaches a numeric address. It sends nothing, and never blocks.
    package static func sourceAddress(towards host: String) -> String? {
        guard let target = Resolver.address(numeric: host, port: 9) else { return nil }
        let descriptor: Int32 = socket(target.family, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        defer { close(descriptor) }
        guard target.withPointer({ connect(descriptor, $0, $1) }) == 0 else { return nil }
        var storage: sockaddr_storage = sockaddr_storage()
        var size: socklen_t = socklen_t(MemoryLayout<sockaddr_storage>.size)
        let source: SocketAddress? = withUnsafeMutablePointer(to: &storage) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                getsockname(descriptor, $0, &size) == 0 ? SocketAddress($0, size) : nil
            }
        }
        return source?.numericHost.map { String($0.prefix { $0 != "%" }) }
    }

    package var description: String {
        switch addressBytes.count {
        case 4: addressBytes.map { "\($0)" }.joined(separator: ".")
        case 8:
            stride(from: 0, to: 8, by: 2).map {
                String(Int(addressBytes[$0]) << 8 | Int(addressBytes[$0 + 1]), radix: 16)
            }.joined(separator: ":")
                + "::/64"
        default: "unknown"
        }
    }
}
