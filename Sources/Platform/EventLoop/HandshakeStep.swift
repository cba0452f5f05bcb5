/// One step of a handshake, worked out beside the loop: its arithmetic takes as long as tens to hundreds of requests.
///
/// Meanwhile it stands in for the transport, which nobody else may touch. A step that its channel lets go of before its turn is not taken.
final class HandshakeStep: Transport, @unchecked Sendable {
    struct Outcome: @unchecked Sendable {
        /// The channel's again.
        let transport: any Transport
        var answer: [UInt8] = []
        /// What came behind the handshake's end.
        var bytes: [UInt8] = []
        var isLast = false
        var error: TransportError?
    }

    /// For the part of a record that came before.
    private static let recordBytesMax = 32 << 10

    private let transport: any Transport
    private let input: [UInt8]

    init(_ transport: any Transport, _ input: [UInt8]) { (self.transport, self.input) = (transport, input) }

    /// `done` hears on the loop.
    func run(beside loop: EventLoop, done: @escaping (Outcome) -> Void) {
        let awaited = loop.await(done)
        loop.handshakes = loop.handshakes ?? HandshakeThread()
        guard let thread = loop.handshakes else {
            return awaited.give(Outcome(transport: transport, error: TransportError("the system has no thread left for TLS")))
        }
        thread.add { [weak self] in if let self { awaited.give(self.take()) } }
    }

    private func take() -> Outcome {
        var outcome = Outcome(transport: transport)
        let room = UnsafeMutableRawBufferPointer.allocate(byteCount: input.count + Self.recordBytesMax, alignment: 16)
        defer { room.deallocate() }
        input.withUnsafeBytes { bytes in
            do throws(TransportError) {
                let opened = try transport.open(bytes, into: room, answering: &outcome.answer)
                (outcome.bytes, outcome.isLast) = (Array(room[..<opened.count]), opened.isLast)
            } catch {
                outcome.error = error
            }
        }
        return outcome
    }

    // MARK: Nothing is agreed yet

    private static let early = TransportError("TLS was used before it was agreed on")

    var isReady: Bool { false }
    var isNode: Bool { false }
    var agreement: TransportAgreement? { nil }
    var commonName: String? { nil }
    var fingerprint: [UInt8]? { nil }

    func begin(into wire: inout [UInt8]) throws(TransportError) { throw Self.early }
    func open(_ bytes: UnsafeRawBufferPointer, into room: UnsafeMutableRawBufferPointer, answering wire: inout [UInt8]) throws(TransportError)
        -> OpenedBytes
    { throw Self.early }
    func seal(_ bytes: [UInt8], into wire: inout [UInt8]) throws(TransportError) { throw Self.early }
    func end(into wire: inout [UInt8]) {}
}
