import ComponentHarness
import Dispatch
import EventLoop
import Testing

@Suite(.serialized)
struct HandshakeTests {
    /// Agrees at its first bytes, when it is let; it changes none.
    private final class Slow: Transport, @unchecked Sendable {
        let peerCertificateHash: [UInt8]? = nil
        let began = DispatchSemaphore(value: 0)
        let mayEnd = DispatchSemaphore(value: 0)
        var isHandshakeComplete = false
        let isPeerClusterNode = false
        let negotiatedTLS: NegotiatedTLS? = nil
        let peerCommonName: String? = nil
        let localCertificateHash: [UInt8]? = nil

        func decrypt(
            _ bytes: UnsafeRawBufferPointer,
            into room: UnsafeMutableRawBufferPointer,
            answering wire: inout [UInt8]
        ) throws(TransportError)
            -> DecryptedBytes
        {
            if !isHandshakeComplete {
                began.signal()
                guard mayEnd.wait(timeout: .now() + 10) == .success else { throw TransportError("nobody let it end") }
                wire += [9]
                isHandshakeComplete = true
            }
            room.copyMemory(from: bytes)
            return DecryptedBytes(count: bytes.count, isLast: false)
        }

        func beginHandshake(into wire: inout [UInt8]) {}
        func encrypt(_ bytes: [UInt8], into wire: inout [UInt8]) { wire += bytes }
        func appendCloseNotify(into wire: inout [UInt8]) {}
    }

    @Test func `the loop goes on during a handshake, and what comes or is written meanwhile keeps its order`()
        async throws
    {
        let wire = try await Wire.open()
        let slow = Slow()
        try await onLoop { _ in wire.channel.acceptTLS(by: slow, [1]) }
        #expect(await offThread { slow.began.wait(timeout: .now() + 10) == .success })
        await wire.send([2])
        try await onLoop { _ in
            wire.channel.resumeReading()
            wire.channel.write([8])
        }
        #expect(await wire.recorder.bytes.isEmpty)
        slow.mayEnd.signal()
        try await until("both have come") { wire.recorder.bytes == [1, 2] }
        #expect(await wire.readAll(upTo: 2) == [9, 8])
        try await wire.close()
    }
}
