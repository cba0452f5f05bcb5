import Foundation
import Testing

@testable import MySQLProtocol

/// What clients send is read without trust: whatever the bytes are, there is an answer, no trap, and nothing that
/// stays.
@Suite struct HostilePacketsTests {
    /// `$DDBNODE_FUZZ_INPUTS` sets another number.
    private static let inputs =
        ProcessInfo.processInfo.environment["DDBNODE_FUZZ_INPUTS"].flatMap { Int($0) } ?? 200_000
    private static let growthMaxKiB = 32 << 10

    @Test func `whatever comes, nothing traps, and nothing grows`() throws {
        var random = Seeded(state: 7)
        let corpus = try Self.payloads()
        var reader = PacketReader(payloadBytesMax: 1 << 16)
        var residentKiB = 0
        for input in 0..<Self.inputs {
            if input == Self.inputs / 10 { residentKiB = try Self.residentKiB() }
            let bytes = Self.mutated(corpus, &random)
            let capabilities = Capabilities(rawValue: random.next())
            bytes.withUnsafeBytes { payload in
                _ = ClientCommand(payload: payload, capabilities: capabilities)
                _ = try? HandshakeResponse(payload: payload)
                _ = AuthSwitch(payload: payload)
                _ = ColumnDefinition.fieldListPayload(payload, isExtended: capabilities.contains(.extendedMetadata))
            }
            // As a stream: with a head that may lie, in two parts.
            var stream =
                [UInt8(truncatingIfNeeded: bytes.count), UInt8(truncatingIfNeeded: bytes.count >> 8), 0, 0] + bytes
            if input % 16 == 0 {
                stream[Int.random(in: 0..<4, using: &random)] = UInt8.random(in: 0...255, using: &random)
            }
            let cut = Int.random(in: 0...stream.count, using: &random)
            for part in [stream[..<cut], stream[cut...]] {
                part.withUnsafeBytes { reader.append($0) }
                do {
                    while try reader.next({ payload, _ in ClientCommand(payload: payload, capabilities: capabilities) })
                        != nil
                    {}
                } catch { reader = PacketReader(payloadBytesMax: 1 << 16) }
            }
        }
        #expect(try Self.residentKiB() - residentKiB < Self.growthMaxKiB)
    }

    /// As the drivers of seven languages sent them.
    private static func payloads() throws -> [[UInt8]] {
        let url = try #require(Bundle.module.url(forResource: "Golden", withExtension: nil)).appendingPathComponent(
            "drivers.packets"
        )
        var rest = [UInt8](try Data(contentsOf: url))[...]
        var found = [[UInt8]]()
        while rest.count >= 4 {
            let count = Int(rest[rest.startIndex]) | Int(rest[rest.startIndex + 1]) << 8
            found.append(Array(rest.dropFirst(4).prefix(count)))
            rest = rest.dropFirst(4 + count)
        }
        try #require(found.count > 30)
        return found
    }

    private static func mutated(_ corpus: [[UInt8]], _ random: inout Seeded) -> [UInt8] {
        var bytes = corpus.randomElement(using: &random) ?? []
        for _ in 0..<Int.random(in: 0...4, using: &random) where !bytes.isEmpty {
            let index = Int.random(in: bytes.indices, using: &random)
            switch Int.random(in: 0...4, using: &random) {
            case 0: bytes[index] = UInt8.random(in: 0...255, using: &random)
            case 1: bytes.removeLast(bytes.count - index)
            case 2: bytes.insert(UInt8.random(in: 0...255, using: &random), at: index)
            // Lengths that begin with these have two, three or eight bytes more.
            case 3:
                bytes.replaceSubrange(
                    index...,
                    with: [[0xfc, 0xfd, 0xfe, 0xff].randomElement(using: &random) ?? 0xff] + bytes[index...]
                )
            default: bytes.replaceSubrange(index..., with: corpus.randomElement(using: &random) ?? [])
            }
        }
        return bytes
    }

    private static func residentKiB() throws -> Int {
        let status = try String(contentsOfFile: "/proc/self/status", encoding: .utf8)
        let line = try #require(status.split(separator: "\n").first { $0.hasPrefix("VmRSS:") })
        return try #require(Int(line.filter(\.isNumber)))
    }
}
