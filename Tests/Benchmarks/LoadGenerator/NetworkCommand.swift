import ArgumentParser
import Glibc
import LoadGeneratorCore
import Synchronization

/// `loadgen network`: a router with delays between tunnel devices. It needs no netem, which some kernels lack.
struct NetworkCommand: ParsableCommand {
    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "network",
        abstract: "Create tunnel devices, and pass IPv4 packets between them after a delay. It needs root.",
        discussion: """
            The last byte of a packet's destination is the number of its device, counted from 1. SIGUSR1 moves the \
            last device far away, and SIGUSR2 brings it back. The devices end with the process.
            """
    )

    private struct Packet {
        let dueNs: UInt64
        let device: Int32
        let bytes: [UInt8]
    }

    /// A path drops further packets, as a router does.
    private static let queuedCountMax: Int = 65_536
    private static let isFar: Atomic<Bool> = Atomic(false)

    @Argument(help: "The names of the devices.") var names: [String]
    @Option(help: "The round trip between two devices.") var nearMs: Double = 1
    @Option(help: "The round trip to the last device while it is far away.") var farMs: Double = 40
    @Option(help: "How long to run at most, up to 86400.") var seconds: Double = 7200

    func validate() throws {
        try requireRange(nearMs, 0...1000, "--near-ms")
        try requireRange(farMs, 0...1000, "--far-ms")
        try requireRange(seconds, 1...86_400, "--seconds")
        for name in names { try requireRange(name.utf8.count, 1...15, "the length of a device's name") }
    }

    func run() throws {
        EarlyEnd.watchSignals()
        for number in [SIGUSR1, SIGUSR2] {
            signal(number) { NetworkCommand.isFar.store($0 == SIGUSR1, ordering: .relaxed) }
        }
        let devices: [Int32] = try names.map(Self.createDevice)
        let poller: Poller = try Poller()
        for (index, device) in devices.enumerated() { try poller.add(device, token: index) }
        // Packets with the same delay leave in the order of their arrival.
        var paths: [Ring<Packet>] = [Ring(capacity: Self.queuedCountMax), Ring(capacity: Self.queuedCountMax)]
        var buffer: [UInt8] = Array(repeating: 0, count: 65_536)
        let endNs: UInt64 = monotonicNs() + nanoseconds(seconds)
        while monotonicNs() < endNs, !EarlyEnd.isWanted {
            try poller.wait(untilNs: paths.reduce(endNs) { min($0, $1.oldest?.dueNs ?? endNs) }) { ready in
                let count: Int = read(devices[ready.token], &buffer, buffer.count)
                guard count >= 20, buffer[0] >> 4 == 4 else { return }
                let target: Int = Int(buffer[19]) - 1
                guard devices.indices.contains(target) else { return }
                let isFar: Bool = max(target, ready.token) == devices.count - 1 && Self.isFar.load(ordering: .relaxed)
                let dueNs: UInt64 = monotonicNs() + nanoseconds((isFar ? farMs : nearMs) / 2000)
                guard paths[isFar ? 1 : 0].count < Self.queuedCountMax else { return }
                paths[isFar ? 1 : 0].append(
                    Packet(dueNs: dueNs, device: devices[target], bytes: Array(buffer[..<count]))
                )
            }
            for index in paths.indices {
                while paths[index].oldest?.dueNs ?? .max <= monotonicNs(), let packet = paths[index].popFirst() {
                    _ = write(packet.device, packet.bytes, packet.bytes.count)
                }
            }
        }
    }

    private static func createDevice(_ name: String) throws(Failure) -> Int32 {
        let descriptor: Int32 = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC)
        guard descriptor >= 0 else { throw .ofCall("open /dev/net/tun") }
        // This is a `struct ifreq` with IFF_TUN | IFF_NO_PI, for TUNSETIFF.
        var request: [UInt8] = Array(name.utf8) + Array(repeating: 0, count: 40 - name.utf8.count)
        request.withUnsafeMutableBytes { $0.storeBytes(of: 0x1001, toByteOffset: 16, as: UInt16.self) }
        guard ioctl(descriptor, 0x4004_54ca, &request) == 0 else { throw .ofCall("creating the device \(name)") }
        return descriptor
    }
}
