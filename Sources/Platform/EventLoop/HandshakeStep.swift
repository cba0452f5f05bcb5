/// One step of a TLS handshake. It runs on a separate thread, because its cryptography takes as long as tens to
/// hundreds of requests.
///
/// While the step runs, it replaces the channel's transport as a placeholder, so that no other code uses the real
/// transport. If the channel closes before the step starts, the step is skipped.
final class HandshakeStep: Transport, @unchecked Sendable {
    struct Outcome: @unchecked Sendable {
        /// The transport, which the channel owns again.
        let transport: any Transport
        var replyRecords: [UInt8] = []
        /// Plaintext that followed the end of the handshake.
        var plaintext: [UInt8] = []
        var isEndOfStream = false
        var error: TransportError?
    }

    /// Extra buffer space for a partial TLS record from an earlier read.
    private static let recordBytesMax = 32 << 10

    private let transport: any Transport
    private let input: [UInt8]

    init(_ transport: any Transport, _ input: [UInt8]) {
        self.transport = transport
        self.input = input
    }

    /// Runs the step on the handshake thread and calls `done` on the loop.
    func run(beside loop: EventLoop, done: @escaping (Outcome) -> Void) {
        let awaited = loop.makePromise(done)
        loop.handshakeThread = loop.handshakeThread ?? HandshakeThread()
        guard let thread = loop.handshakeThread else {
            return awaited.fulfill(
                Outcome(transport: transport, error: TransportError("cannot create a thread for the TLS handshake"))
            )
        }
        thread.enqueue { [weak self] in if let self { awaited.fulfill(self.perform()) } }
    }

    private func perform() -> Outcome {
        var outcome = Outcome(transport: transport)
        let room = UnsafeMutableRawBufferPointer.allocate(byteCount: input.count + Self.recordBytesMax, alignment: 16)
        defer { room.deallocate() }
        input.withUnsafeBytes { bytes in
            do throws(TransportError) {
                let opened = try transport.decrypt(bytes, into: room, answering: &outcome.replyRecords)
                outcome.plaintext = Array(room[..<opened.count])
                outcome.isEndOfStream = opened.isEndOfStream
            } catch {
                outcome.error = error
            }
        }
        return outcome
    }

    // MARK: Placeholder transport

    private static let incompleteHandshakeError = TransportError("TLS was used before the handshake completed")

    var isHandshakeComplete: Bool { false }
    var isPeerClusterNode: Bool { false }
    var peerCertificateHash: [UInt8]? { nil }
    var negotiatedTLS: NegotiatedTLS? { nil }
    var peerCommonName: String? { nil }
    var localCertificateHash: [UInt8]? { nil }

    func beginHandshake(into wire: inout [UInt8]) throws(TransportError) { throw Self.incompleteHandshakeError }
    func decrypt(
        _ bytes: UnsafeRawBufferPointer,
        into room: UnsafeMutableRawBufferPointer,
        answering wire: inout [UInt8]
    ) throws(TransportError)
        -> DecryptedBytes
    { throw Self.incompleteHandshakeError }
    func encrypt(_ bytes: [UInt8], into wire: inout [UInt8]) throws(TransportError) {
        throw Self.incompleteHandshakeError
    }
    func appendCloseNotify(into wire: inout [UInt8]) {}
}
