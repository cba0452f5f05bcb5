import ByteCoding
import Dispatch
import Glibc

/// Distinguishes a peer that closed its socket from one that only half-closed it. In TCP, both look the same until data
/// is sent to the peer.
///
/// For a peer on this machine, `/proc/net/tcp` lists the peer's socket with inode 0 once no process has it open. The
/// close of a remote peer is detected only later, when its host has discarded the connection and answers a keepalive
/// probe with a reset.
enum PeerLiveness {
    private static let queue = DispatchQueue(label: "ddbnode.peer-presence", qos: .utility)

    /// Calls `done` on the loop, with true if the peer is local and no process holds its socket any longer.
    static func checkWhetherPeerClosed(_ loop: EventLoop, _ descriptor: Int32, done: @escaping (Bool) -> Void) {
        guard let own = endpoint(descriptor, getsockname), let peer = endpoint(descriptor, getpeername), own.isLoopback,
            peer.isLoopback
        else {
            return done(false)
        }
        loop.run(
            on: queue,
            {
                !isSocketOpenInAnyProcess(
                    local: peer.procNetAddress,
                    remote: own.procNetAddress,
                    table: peer.isIPv6 ? "/proc/net/tcp6" : "/proc/net/tcp"
                )
            },
            done: done
        )
    }

    private struct Endpoint: Sendable {
        /// The endpoint in the format of `/proc/net/tcp`, such as `0100007F:1B59`.
        let procNetAddress: String
        let isLoopback: Bool
        let isIPv6: Bool
    }

    private static func endpoint(
        _ descriptor: Int32,
        _ getName: (Int32, UnsafeMutablePointer<sockaddr>, UnsafeMutablePointer<socklen_t>) -> Int32
    ) -> Endpoint? {
        var bytes = [UInt8](repeating: 0, count: MemoryLayout<sockaddr_storage>.size)
        var size = socklen_t(bytes.count)
        let result = bytes.withUnsafeMutableBytes { raw -> Int32 in
            guard let address = raw.baseAddress?.assumingMemoryBound(to: sockaddr.self) else { return -1 }
            return getName(descriptor, address, &size)
        }
        guard result == 0 else { return nil }
        let family = Int32(bytes[0]) | Int32(bytes[1]) << 8
        let port = hex(bytes[2..<4])
        if family == AF_INET {
            return Endpoint(
                procNetAddress: hex(bytes[4..<8].reversed()) + ":" + port,
                isLoopback: bytes[4] == 127,
                isIPv6: false
            )
        }
        guard family == AF_INET6 else { return nil }
        let address = bytes[8..<24]
        // The kernel prints 32-bit words in host byte order.
        let text = stride(from: 8, to: 24, by: 4).map { hex(bytes[$0..<($0 + 4)].reversed()) }.joined()
        let isLoopback = address.dropLast().allSatisfy { $0 == 0 } && address.last == 1
        return Endpoint(procNetAddress: text + ":" + port, isLoopback: isLoopback, isIPv6: true)
    }

    private static func hex(_ bytes: some Sequence<UInt8>) -> String { Hex.encode(Array(bytes)).uppercased() }

    /// Returns true if the socket table cannot be read.
    private static func isSocketOpenInAnyProcess(local: String, remote: String, table: String) -> Bool {
        guard let file = fopen(table, "re") else { return true }
        defer { fclose(file) }
        var line: UnsafeMutablePointer<CChar>?
        var capacity = 0
        defer { free(line) }
        while getline(&line, &capacity, file) > 0, let text = line.map({ String(cString: $0) }) {
            guard text.contains(local) else { continue }
            let fields = text.split(separator: " ", omittingEmptySubsequences: true)
            guard fields.count > 9, fields[1] == local, fields[2] == remote else { continue }
            return fields[9] != "0"
        }
        return false
    }
}
